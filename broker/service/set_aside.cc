// SPDX-License-Identifier: Apache-2.0
#include "broker/service/set_aside.h"

#include <string>
#include <utility>

#include "broker/message/put_message.h"
#include "common/base/strings.h"
#include "common/message/names.h"

namespace orbitmq::broker {
namespace {

Status CannotSetAside(const Status& why) {
  return {StatusCode::kUnavailable, StrCat("cannot set an undeliverable message aside: ", why.text())};
}

Result<store::AppendRequest> BuildDeadLetter(const MasterService::Dependencies& service,
                                             const MessageView& record) {
  if (const auto term = service.terms.latest(); !term->active() || term->acting())
    return Status(StatusCode::kUnavailable, "this broker is not the master");
  // The metrics of a group that does not exist would be swept away.
  (void)service.groups.FindOrCreate(names::kUndeliverableGroup, kPrivileged);
  const std::string name = DlqTopic(names::kUndeliverableGroup);
  const auto topic = service.topics.CreateWithoutTemplate(name, 1, perm::kReadWrite, 0);
  if (!topic.ok()) return topic.status();
  // If a crash dropped the topic from the master's table, slaves would delete its queue.
  if (!service.topics.IsDurable(**topic)) {
    service.topics.WhenDurable([](const Result<Done>&) {});
    return Status(StatusCode::kBusy, StrCat("the topic ", name, " is not saved yet"));
  }
  return MakeAppend(CopyStoredMessage(record, {name, 0}), RecordCrcOf(*service.options.Get()));
}

}  // namespace

void SetAside(const MasterService::Dependencies& service, store::MessageStore& store,
              const Undeliverable& message, store::AppendCompletion done) {
  const auto record = ReadMessage(store, message.at);
  auto append = record.ok() ? BuildDeadLetter(service, record->view) : record.status();
  if (!append.ok()) return done(CannotSetAside(append.status()));
  append->durability = store::Durability::kAppended;
  append->disk_budget = store::DiskBudget::kIncludeReserve;  // The message may be holding a segment.
  std::string topic(FindProperty(record->view.properties, property::kRealTopic).value_or(""));
  append->done = [&log = service.env.log(), &stats = service.stats, message, topic = std::move(topic),
                  done = std::move(done)](store::AppendResult stored) mutable {
    if (!stored.ok()) return done(CannotSetAside(stored.status()));
    log.Error("set an undeliverable message aside as a dead letter; see mqadmin deadLetters",
              {{"group", names::kUndeliverableGroup},
               {"topic", Printable(topic)},
               {"log_offset", message.at.value},
               {"reason", message.why.text()}});
    stats.RecordDeadLetter(topic, names::kUndeliverableGroup);
    done(std::move(stored));
  };
  store.Append(*std::move(append));
}

}  // namespace orbitmq::broker
