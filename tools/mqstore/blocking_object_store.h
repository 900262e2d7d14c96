// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <future>
#include <string>
#include <utility>
#include <vector>

#include "common/env/object_store.h"

namespace orbitmq::tools {

// Lets a command-line tool wait for an ObjectStore, which must outlive this object. The errors are those of
// the store. A future may be dropped without waiting for it.
// Threads: any, except the store's own.
class BlockingObjectStore final {
 public:
  template <class T>
  using Pending = std::future<Result<T>>;

  explicit BlockingObjectStore(ObjectStore& store) : store_(store) {}

  Pending<Done> StartPut(const std::string& key, const Bytes& content) {
    return Start<Done>([&](auto done) { store_.Put(key, content, std::move(done)); });
  }
  Pending<Bytes> StartGet(const std::string& key, ByteRange range) {
    return Start<Bytes>([&](auto done) { store_.Get(key, range, std::move(done)); });
  }
  Pending<Done> StartDelete(const std::string& key) {
    return Start<Done>([&](auto done) { store_.Delete(key, std::move(done)); });
  }

  Status Put(const std::string& key, const Bytes& content) { return StartPut(key, content).get().status(); }
  Result<Bytes> Get(const std::string& key, ByteRange range) { return StartGet(key, range).get(); }
  Status Delete(const std::string& key) { return StartDelete(key).get().status(); }

  // Reads all pages.
  Result<std::vector<ObjectEntry>> ListAll(const std::string& prefix) {
    std::vector<ObjectEntry> all;
    for (ObjectListing listing{prefix};; listing.after = all.back().key) {
      auto page = Start<ObjectPage>([&](auto done) { store_.List(listing, std::move(done)); }).get();
      if (!page.ok()) return page.status();
      for (ObjectEntry& entry : page->objects) all.push_back(std::move(entry));
      if (!page->truncated) return all;
    }
  }

 private:
  template <class T, class Call>
  static Pending<T> Start(Call call) {
    std::promise<Result<T>> promise;
    Pending<T> pending = promise.get_future();
    call(Completion<T>(
        [promise = std::move(promise)](Result<T> result) mutable { promise.set_value(std::move(result)); }));
    return pending;
  }

  ObjectStore& store_;
};

}  // namespace orbitmq::tools
