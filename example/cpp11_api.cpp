// SPDX-License-Identifier: Apache-2.0
// Sends and consumes a message with the C++11 classes of rocketmq-client-cpp.
// usage: cpp11_api NAMESRV
#include <future>
#include <iostream>
#include <mutex>
#include <string>
#include <vector>

#include <rocketmq/DefaultMQProducer.h>
#include <rocketmq/DefaultMQPushConsumer.h>

class FirstMessage : public rocketmq::MessageListenerConcurrently {
 public:
  rocketmq::ConsumeStatus consumeMessage(const std::vector<rocketmq::MQMessageExt>& messages) override {
    std::call_once(once_, [&] { body_.set_value(messages[0].getBody()); });
    return rocketmq::CONSUME_SUCCESS;
  }

  std::string Wait() { return body_.get_future().get(); }

 private:
  std::once_flag once_;
  std::promise<std::string> body_;
};

int main(int argc, char** argv) {
  const std::string namesrv = argc > 1 ? argv[1] : "127.0.0.1:9876";
  try {
    rocketmq::DefaultMQProducer producer("cpp11-producer");
    producer.setNamesrvAddr(namesrv);
    producer.start();
    rocketmq::MQMessage message("HelloFromCpp11", "hello from C++11");
    producer.send(message);
    producer.shutdown();

    FirstMessage listener;
    rocketmq::DefaultMQPushConsumer consumer("cpp11-consumer");
    consumer.setNamesrvAddr(namesrv);
    consumer.subscribe("HelloFromCpp11", "*");
    consumer.registerMessageListener(&listener);
    consumer.start();
    std::cout << "received: " + listener.Wait() << '\n';
    consumer.shutdown();
  } catch (const rocketmq::MQException& error) {
    std::cerr << error << '\n';
    return 1;
  }
}
