// SPDX-License-Identifier: Apache-2.0
// Records a payment in a database and publishes an event, atomically. The first process crashes between the
// two steps, and the second one resolves the transaction through its checker.
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <semaphore>
#include <string>

#include <sqlite3.h>

#include "orbitmq/push_consumer.h"
#include "orbitmq/transaction_producer.h"

using State = orbitmq::TransactionState;

int Run(sqlite3* database, const char* sql, const std::string& payment) {
  sqlite3_stmt* statement = nullptr;
  sqlite3_prepare_v2(database, sql, -1, &statement, nullptr);
  sqlite3_bind_text(statement, 1, payment.c_str(), -1, SQLITE_TRANSIENT);
  const int result = sqlite3_step(statement);
  sqlite3_finalize(statement);
  return result;
}

orbitmq::TransactionProducer StartService(const std::string& namesrv_addr, sqlite3* database) {
  const orbitmq::ProducerOptions options{.client = {.namesrv_addr = namesrv_addr}, .group = "payments"};
  // The broker calls the checker for unresolved transactions. The database is the source of truth.
  const auto checker = [database](const orbitmq::ReceivedMessage& message) {
    // Another process may still be booking the payment. Ten minutes exceed the database's timeouts.
    const bool over = std::chrono::system_clock::now() - message.born_time() > std::chrono::minutes(10);
    const int found = Run(database, "SELECT id FROM payments WHERE id = ?", std::string(message.keys()));
    if (found == SQLITE_ROW) return State::kCommit;
    return found == SQLITE_DONE && over ? State::kRollback : State::kUnknown;
  };
  return orbitmq::TransactionProducer::Start(options, checker).value();
}

int main(int argc, char** argv) {
  const std::string namesrv_addr = argc > 1 ? argv[1] : "127.0.0.1:9876";
  const std::string payment = "payment-" + std::to_string(getpid());
  const std::string file = "/tmp/" + payment + ".db";
  const pid_t first = fork();
  int status = 0;
  if (first != 0 && (waitpid(first, &status, 0) != first || status != 0)) return 1;
  sqlite3* database = nullptr;
  sqlite3_open(file.c_str(), &database);
  Run(database, "CREATE TABLE IF NOT EXISTS payments (id TEXT PRIMARY KEY)", "");
  auto service = StartService(namesrv_addr, database);
  if (first == 0) {
    orbitmq::Message message;
    message.topic = "PaymentsBooked";
    message.keys = {payment};
    message.body = "12.50 EUR";
    const auto sent = service.Send(message, [&](const orbitmq::SendResult&) {
      if (Run(database, "INSERT INTO payments VALUES (?)", payment) != SQLITE_DONE) return State::kRollback;
      _exit(0);  // Simulate a crash. Normal code continues with:
      return State::kCommit;
    });
    std::fprintf(stderr, "not booked: %s\n", sent.status().ToString().c_str());
    _exit(1);
  }

  std::binary_semaphore published(0);
  orbitmq::PushConsumerOptions options;
  options.client.namesrv_addr = namesrv_addr;
  options.group = "bookkeeping";
  options.subscriptions = {{"PaymentsBooked"}};
  options.consume_from = orbitmq::ConsumeFrom::kFirstOffset;
  auto consumer = orbitmq::PushConsumer::Start(options, [&](auto messages, orbitmq::ConsumeContext&) {
    if (messages.front().keys() == payment) published.release();
    return orbitmq::ConsumeResult::kSuccess;
  });
  published.acquire();  // Waits for the transaction check, which takes 6 to 36 s by default.
  std::printf("booked before the crash, published after it\n");
  std::remove(file.c_str());
  return 0;
}
