// SPDX-License-Identifier: Apache-2.0
// An application of the same project that uses librocketmq, and includes its headers in both ways.
#include "CProducer.h"
#include "rocketmq/DefaultMQProducer.h"

int main() {
  rocketmq::DefaultMQProducer producer("group");
  producer.setNamesrvAddr("127.0.0.1:1");
  producer.start();
  return DestroyProducer(CreateProducer("group"));
}
