<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: Apache-2.0 -->
<!-- Names Apache's proxy and its gRPC client; peers.sh copies each into a folder of its own. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>orbitmq.interop</groupId>
  <artifactId>grpc</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>${rocketmq.artifact}</artifactId>
      <version>${rocketmq.version}</version>
    </dependency>
  </dependencies>
</project>
