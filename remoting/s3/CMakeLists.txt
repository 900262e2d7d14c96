# SPDX-License-Identifier: Apache-2.0
orbitmq_module(NAME s3 COLD
  SRCS curl_client.cc s3_address.cc s3_credentials.cc s3_protocol.cc s3_store.cc
  DEPS common protocol
  LIBS OpenSSL::Crypto CURL::libcurl)
