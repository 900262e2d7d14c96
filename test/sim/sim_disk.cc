// SPDX-License-Identifier: Apache-2.0
#include "test/sim/sim_disk.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>

#include "common/base/check.h"
#include "test/sim/file_image.h"

namespace orbitmq::sim {
namespace {

constexpr size_t kPage = 4096;
constexpr size_t kSector = 512;

std::string ParentOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  if (slash == std::string::npos) return "";
  return slash == 0 ? "/" : path.substr(0, slash);
}

std::string Normalize(const std::string& path) {
  std::string out;
  for (const char c : path) {
    if (c == '/' && !out.empty() && out.back() == '/') continue;
    out += c;
  }
  if (out.size() > 1 && out.back() == '/') out.pop_back();
  if (out.starts_with("./")) out.erase(0, 2);
  return out;
}

}  // namespace

struct SimDisk::Inode {
  Image cached;
  Image durable;
  std::set<size_t> dirty_pages;  // Written since the last sync.
  int mappings = 0;
  bool size_dirty = false;
  bool evicted = false;
  bool unreadable = false;
  int64_t modified_ms = 0;

  template <class F>
  void ForEachDirtyPage(F f) {
    const size_t pages = (std::max(cached.size(), durable.size()) + kPage - 1) / kPage;
    for (const size_t p : dirty_pages) {
      if (p < pages) f(p);
    }
  }
  void CopyToDurable(size_t offset, size_t count) {
    if (offset >= cached.size()) return;
    count = std::min(count, cached.size() - offset);
    if (durable.size() < offset + count) durable.Resize(offset + count);
    std::memcpy(durable.data() + offset, cached.data() + offset, count);
  }
  void MakeDurable() {
    durable.Resize(cached.size());
    ForEachDirtyPage([this](size_t p) { CopyToDurable(p * kPage, kPage); });
    dirty_pages.clear();
    size_dirty = false;
  }
};

struct SimDisk::View {
  SimDisk* disk = nullptr;
  std::function<void(int64_t)> simulate_work;
  bool dead = false;
  std::unique_ptr<FileSystem> files;

  Status Check(const char* what, const std::string& path) const {
    if (!dead) return {};
    return {StatusCode::kIoError, std::string(what) + " " + path + ": the process was killed"};
  }
};

class SimMapping final : public Mapping {
 public:
  SimMapping(std::shared_ptr<SimDisk::Inode> inode, size_t size)
      : inode_(std::move(inode)), owner_(inode_->cached.owner()), size_(size) {
    ++inode_->mappings;
  }
  ~SimMapping() override { --inode_->mappings; }
  const char* data() const override { return owner_.get(); }
  size_t size() const override { return size_; }
  bool Resident(size_t, size_t) const override { return !inode_->evicted; }
  // The file moves instead, which detaches more than the range.
  Status Detach(size_t, size_t) override {
    if (owner_ != inode_->cached.owner()) return {};
    Image moved;
    moved.CopyFrom(inode_->cached);
    inode_->cached = std::move(moved);
    return {};
  }

 private:
  std::shared_ptr<SimDisk::Inode> inode_;
  std::shared_ptr<char[]> owner_;
  size_t size_;
};

class SimFile final : public File {
 public:
  SimFile(std::shared_ptr<SimDisk::View> view, std::shared_ptr<SimDisk::Inode> inode, std::string path,
          OpenMode mode)
      : view_(std::move(view)), inode_(std::move(inode)), path_(std::move(path)), mode_(mode) {}

  Result<size_t> ReadAt(uint64_t offset, std::span<char> buffer) override {
    if (Status s = view_->Check("read", path_); !s.ok()) return s;
    if (const int64_t extra = view_->disk->read_extra_.count(); extra > 0) view_->simulate_work(extra);
    if (view_->disk->failing_reads_ || inode_->unreadable)
      return Status(StatusCode::kIoError, "read " + path_ + ": EIO");
    if (offset >= inode_->cached.size()) return size_t{0};
    const size_t count = std::min(buffer.size(), inode_->cached.size() - static_cast<size_t>(offset));
    std::memcpy(buffer.data(), inode_->cached.data() + offset, count);
    return count;
  }

  Status WriteAt(uint64_t offset, std::span<const std::string_view> pieces) override {
    if (Status s = Writable("write"); !s.ok()) return s;
    ++view_->disk->counters_.writes;
    const int64_t extra = view_->disk->log_write_extra_.count();
    if (extra > 0 && path_.find("/commitlog/") != std::string::npos) view_->simulate_work(extra);
    for (const std::string_view piece : pieces) view_->disk->counters_.bytes_written += piece.size();
    size_t at = static_cast<size_t>(offset);
    for (const std::string_view piece : pieces) {
      if (piece.empty()) continue;
      if (Status s = Grow(at + piece.size()); !s.ok()) return s;
      std::memcpy(inode_->cached.data() + at, piece.data(), piece.size());
      for (size_t p = at / kPage; p <= (at + piece.size() - 1) / kPage; ++p) inode_->dirty_pages.insert(p);
      at += piece.size();
    }
    view_->disk->Notify(SimDisk::Operation::Kind::kWrite, path_);
    return {};
  }

  Status Sync() override {
    if (Status s = view_->Check("fdatasync", path_); !s.ok()) return s;
    SimDisk& disk = *view_->disk;
    ++disk.counters_.syncs;
    view_->simulate_work(disk.random_.Between(20'000, 400'000) + disk.sync_extra_.count());
    if (disk.failing_syncs_ > 0) {
      --disk.failing_syncs_;
      disk.CrashInode(*inode_, SimDisk::CrashMode::kMixed);
      inode_->dirty_pages.clear();
      return {StatusCode::kIoError, "fdatasync " + path_ + ": Input/output error"};
    }
    inode_->MakeDurable();
    disk.Notify(SimDisk::Operation::Kind::kSync, path_);
    return {};
  }

  Result<uint64_t> Size() override {
    if (Status s = view_->Check("size", path_); !s.ok()) return s;
    return static_cast<uint64_t>(inode_->cached.size());
  }

  Status Truncate(uint64_t size) override {
    if (Status s = Writable("truncate"); !s.ok()) return s;
    if (size > inode_->cached.size()) {
      const Status grown = Grow(static_cast<size_t>(size));
      view_->disk->Notify(SimDisk::Operation::Kind::kTruncate, path_);
      return grown;
    }
    // The truncated range must read as zeros if the file grows again, including after a sync.
    for (size_t p = static_cast<size_t>(size) / kPage; p * kPage < inode_->cached.size(); ++p) {
      inode_->dirty_pages.insert(p);
    }
    inode_->cached.Resize(static_cast<size_t>(size));
    inode_->size_dirty = true;
    view_->disk->Notify(SimDisk::Operation::Kind::kTruncate, path_);
    return {};
  }

  void Advise(uint64_t offset, uint64_t count, Access access) override {
    view_->disk->hints_.push_back({path_, offset, count, access});
  }

  Result<std::optional<uint64_t>> SeekData(uint64_t offset) override {
    if (Status s = view_->Check("lseek", path_); !s.ok()) return s;
    for (size_t at = offset; at < inode_->cached.size(); ++at) {
      if (inode_->cached.data()[at] != 0) return std::optional<uint64_t>(at);
    }
    return std::optional<uint64_t>();
  }

  Result<std::unique_ptr<Mapping>> Map(size_t size) override {
    if (Status s = view_->Check("mmap", path_); !s.ok()) return s;
    if (size > inode_->cached.size() || size == 0) {
      return Status(StatusCode::kInvalidArgument, "mmap " + path_ + ": beyond the end of the file");
    }
    return std::unique_ptr<Mapping>(std::make_unique<SimMapping>(inode_, size));
  }

 private:
  Status Writable(const char* what) {
    if (Status s = view_->Check(what, path_); !s.ok()) return s;
    if (mode_ == OpenMode::kReadOnly)
      return {StatusCode::kIoError, std::string(what) + " " + path_ + ": read only"};
    return {};
  }
  Status Grow(size_t size) {
    if (size <= inode_->cached.size()) return {};
    if (view_->disk->UsedBytes() + (size - inode_->cached.size()) >
        std::min(view_->disk->space_limit_, view_->disk->quota_)) {
      return {StatusCode::kResourceExhausted, "write " + path_ + ": No space left on device"};
    }
    ORBITMQ_CHECK(inode_->mappings == 0 || inode_->cached.CanHold(size),
                  "a mapped simulated file may not outgrow its memory");
    inode_->cached.Resize(size);
    inode_->size_dirty = true;
    return {};
  }

  std::shared_ptr<SimDisk::View> view_;
  std::shared_ptr<SimDisk::Inode> inode_;
  std::string path_;
  OpenMode mode_;
};

class SimFileLock final : public FileLock {
 public:
  SimFileLock(std::shared_ptr<SimDisk::View> view, std::string path)
      : view_(std::move(view)), path_(std::move(path)) {}
  ~SimFileLock() override {
    if (!view_->dead) view_->disk->locks_.erase(path_);
  }

 private:
  std::shared_ptr<SimDisk::View> view_;
  std::string path_;
};

class SimFileSystem final : public FileSystem {
 public:
  explicit SimFileSystem(SimDisk::View* view) : view_(view), disk_(*view->disk) {}
  void Own(const std::shared_ptr<SimDisk::View>& view) { owner_ = view; }

  Result<std::unique_ptr<File>> Open(const std::string& raw, OpenMode mode) override {
    const std::string path = Normalize(raw);
    if (Status s = view_->Check("open", path); !s.ok()) return s;
    auto it = disk_.names_.find(path);
    if (it == disk_.names_.end()) {
      if (mode != OpenMode::kCreate)
        return Status(StatusCode::kNotFound, "open " + path + ": No such file or directory");
      if (!disk_.denied_prefix_.empty() && path.starts_with(disk_.denied_prefix_))
        return Status(StatusCode::kPermissionDenied, "open " + path + ": Permission denied");
      if (!disk_.directories_.contains(ParentOf(path)) && ParentOf(path) != "") {
        return Status(StatusCode::kIoError, "open " + path + ": No such file or directory");
      }
      disk_.SetName(path, std::make_shared<SimDisk::Inode>());
      it = disk_.names_.find(path);
    }
    return std::unique_ptr<File>(std::make_unique<SimFile>(owner_.lock(), it->second, path, mode));
  }
  bool Exists(const std::string& raw) override {
    const std::string path = Normalize(raw);
    return !view_->dead && (disk_.names_.contains(path) || disk_.directories_.contains(path));
  }
  Result<std::vector<DirEntry>> List(const std::string& raw) override {
    const std::string directory = Normalize(raw);
    if (Status s = view_->Check("list", directory); !s.ok()) return s;
    if (!disk_.directories_.contains(directory)) {
      return Status(StatusCode::kNotFound, "opendir " + directory + ": No such file or directory");
    }
    std::map<std::string, DirEntry> entries;
    for (const auto& [path, inode] : disk_.names_) {
      if (ParentOf(path) != directory) continue;
      const std::string name = path.substr(directory.size() + 1);
      entries[name] = DirEntry{name, false, inode->cached.size(), inode->modified_ms};
    }
    for (const std::string& path : disk_.directories_) {
      if (path == directory || ParentOf(path) != directory) continue;
      const std::string name = path.substr(directory.size() + 1);
      entries[name] = DirEntry{name, true, 0, 0};
    }
    std::vector<DirEntry> out;
    for (auto& [name, entry] : entries) out.push_back(std::move(entry));
    return out;
  }
  Status CreateDirectories(const std::string& raw) override {
    std::string path = Normalize(raw);
    if (Status s = view_->Check("mkdir", path); !s.ok()) return s;
    while (!path.empty() && path != "/") {
      disk_.directories_.insert(path);
      path = ParentOf(path);
    }
    return {};
  }
  Status Remove(const std::string& raw) override {
    const std::string path = Normalize(raw);
    if (Status s = view_->Check("remove", path); !s.ok()) return s;
    if (disk_.directories_.contains(path)) {
      const auto inside = [&path](const std::string& name) { return name.starts_with(path + "/"); };
      if (std::any_of(disk_.directories_.begin(), disk_.directories_.end(), inside) ||
          std::any_of(disk_.names_.begin(), disk_.names_.end(), [&](auto& n) { return inside(n.first); })) {
        return {StatusCode::kIoError, "rmdir " + path + ": Directory not empty"};
      }
      disk_.directories_.erase(path);
      disk_.durable_directories_.erase(path);
      return {};
    }
    if (!disk_.names_.contains(path))
      return {StatusCode::kNotFound, "unlink " + path + ": No such file or directory"};
    if (disk_.remove_extra_.count() > 0) view_->simulate_work(disk_.remove_extra_.count());
    disk_.SetName(path, nullptr);
    return {};
  }
  Status Rename(const std::string& raw_from, const std::string& raw_to) override {
    const std::string from = Normalize(raw_from);
    const std::string to = Normalize(raw_to);
    if (Status s = view_->Check("rename", from); !s.ok()) return s;
    if (!disk_.names_.contains(from))
      return {StatusCode::kNotFound, "rename " + from + ": No such file or directory"};
    disk_.Rename(from, to);
    return {};
  }
  Status SyncDirectory(const std::string& raw) override {
    const std::string directory = Normalize(raw);
    if (Status s = view_->Check("fsync", directory); !s.ok()) return s;
    view_->simulate_work(disk_.random_.Between(10'000, 200'000));
    disk_.SyncNames(directory);
    disk_.Notify(SimDisk::Operation::Kind::kSyncNames, directory);
    return {};
  }
  Status SyncAll(const std::string& path) override {
    return Exists(path) ? FileSystem::SyncAll(path) : Status(StatusCode::kNotFound, "open " + path);
  }
  Result<DiskSpace> Space(const std::string& path) override { return disk_.SpaceOf(Normalize(path)); }
  Result<std::unique_ptr<FileLock>> Lock(const std::string& raw) override {
    const std::string path = Normalize(raw);
    if (Status s = view_->Check("lock", path); !s.ok()) return s;
    if (!disk_.locks_.insert(path).second) {
      return Status(StatusCode::kAlreadyExists, "lock " + path + ": held by another process");
    }
    if (!disk_.names_.contains(path)) disk_.SetName(path, std::make_shared<SimDisk::Inode>());
    return std::unique_ptr<FileLock>(std::make_unique<SimFileLock>(owner_.lock(), path));
  }

 private:
  SimDisk::View* view_;
  std::weak_ptr<SimDisk::View> owner_;
  SimDisk& disk_;
};

std::shared_ptr<SimDisk::View> SimDisk::NewView(std::function<void(int64_t)> simulate_work) {
  auto view = std::make_shared<View>();
  view->disk = this;
  view->simulate_work = std::move(simulate_work);
  auto files = std::make_unique<SimFileSystem>(view.get());
  files->Own(view);
  view->files = std::move(files);
  return view;
}

void SimDisk::Detach(View& view) { view.dead = true; }
FileSystem& SimDisk::FilesOf(View& view) { return *view.files; }

void SimDisk::SetName(const std::string& path, std::shared_ptr<Inode> inode) {
  const auto kind = inode == nullptr ? Operation::Kind::kRemove : Operation::Kind::kCreate;
  if (inode == nullptr) {
    names_.erase(path);
  } else {
    names_[path] = inode;
  }
  pending_names_.push_back({NameChange{path, std::move(inode)}});
  Notify(kind, path);
}

void SimDisk::Rename(const std::string& from, const std::string& to) {
  std::shared_ptr<Inode> inode = names_.at(from);
  names_.erase(from);
  names_[to] = inode;
  pending_names_.push_back({NameChange{from, nullptr}, NameChange{to, std::move(inode)}});
  Notify(Operation::Kind::kRename, to);
}

void SimDisk::SyncNames(const std::string& directory) {
  for (const std::string& path : directories_) {
    if (ParentOf(path) == directory) durable_directories_.insert(path);
  }
  std::vector<std::vector<NameChange>> rest;
  for (auto& changes : pending_names_) {
    const bool here = std::any_of(changes.begin(), changes.end(),
                                  [&](const NameChange& c) { return ParentOf(c.path) == directory; });
    if (!here) {
      rest.push_back(std::move(changes));
      continue;
    }
    for (NameChange& c : changes) {
      if (c.inode == nullptr) {
        durable_names_.erase(c.path);
      } else {
        durable_names_[c.path] = c.inode;
      }
    }
  }
  pending_names_ = std::move(rest);
}

void SimDisk::CrashPage(Inode& inode, size_t page, CrashMode mode) {
  const size_t begin = page * kPage;
  const size_t end = std::min(begin + kPage, std::min(inode.cached.size(), inode.durable.size()));
  if (begin >= end || mode == CrashMode::kNothing ||
      std::memcmp(inode.cached.data() + begin, inode.durable.data() + begin, end - begin) == 0)
    return;
  if (mode == CrashMode::kSectors) {
    ++counters_.torn_pages;
    for (size_t at = begin; at < end; at += kSector) {
      if (random_.Chance(1, 2)) continue;
      std::memcpy(inode.durable.data() + at, inode.cached.data() + at, std::min(kSector, end - at));
    }
    return;
  }
  const uint64_t draw = mode == CrashMode::kAll ? 2 : random_.Below(3);
  if (draw == 0) {
    ++counters_.lost_pages;
    return;
  }
  size_t from = begin;
  size_t to = end;
  if (draw == 1) {
    ++counters_.torn_pages;
    const size_t sectors = (end - begin + kSector - 1) / kSector;
    from = begin + random_.Below(sectors) * kSector;
    to = std::min(end, from + (1 + random_.Below(sectors)) * kSector);
  }
  std::memcpy(inode.durable.data() + from, inode.cached.data() + from, to - from);
}

void SimDisk::CrashInode(Inode& inode, CrashMode mode) {
  const size_t old_durable_size = inode.durable.size();
  const bool new_size = inode.cached.size() == old_durable_size || random_.Chance(1, 2);
  if (new_size) inode.durable.Resize(inode.cached.size());
  inode.ForEachDirtyPage([&](size_t page) { CrashPage(inode, page, mode); });
}

bool SimDisk::SurvivesCrash(std::string directory) const {
  while (!directory.empty() && directory != "/") {
    if (!durable_directories_.contains(directory)) return false;
    directory = ParentOf(directory);
  }
  return true;
}

void SimDisk::Crash(CrashMode mode) {
  ++counters_.crashes;
  locks_.clear();
  const uint64_t kept = random_.Below(pending_names_.size() + 1);
  for (size_t i = 0; i < pending_names_.size(); ++i) {
    if (i >= kept) {
      ++counters_.lost_names;
      continue;
    }
    for (NameChange& c : pending_names_[i]) {
      if (c.inode == nullptr) {
        durable_names_.erase(c.path);
      } else {
        durable_names_[c.path] = c.inode;
      }
    }
  }
  pending_names_.clear();
  std::erase_if(directories_, [this](const std::string& path) { return !SurvivesCrash(path); });
  durable_directories_ = directories_;
  counters_.lost_names += std::erase_if(
      durable_names_, [this](const auto& name) { return !SurvivesCrash(ParentOf(name.first)); });
  names_.clear();
  for (auto& [path, inode] : durable_names_) {
    CrashInode(*inode, mode);
    auto survivor = std::make_shared<Inode>();
    survivor->cached.Resize(inode->durable.size());
    survivor->durable.Resize(inode->durable.size());
    if (inode->durable.size() > 0) {
      std::memcpy(survivor->cached.data(), inode->durable.data(), inode->durable.size());
      std::memcpy(survivor->durable.data(), inode->durable.data(), inode->durable.size());
    }
    inode = survivor;
    names_[path] = std::move(survivor);
  }
}

void SimDisk::FlipBit(const std::string& raw, uint64_t offset, int bit) {
  const auto it = names_.find(Normalize(raw));
  ORBITMQ_CHECK(it != names_.end(), "FlipBit of a file that does not exist");
  const auto mask = static_cast<char>(1 << bit);
  if (offset < it->second->cached.size()) it->second->cached.data()[offset] ^= mask;
  if (offset < it->second->durable.size()) it->second->durable.data()[offset] ^= mask;
}

void SimDisk::MakeUnreadable(const std::string& path) { names_.at(Normalize(path))->unreadable = true; }

void SimDisk::EvictPages() {
  for (const auto& [path, inode] : names_) inode->evicted = true;
}

void SimDisk::CopyFilesFrom(const SimDisk& other) {
  directories_ = durable_directories_ = other.directories_;
  for (const auto& [path, inode] : other.names_) {
    auto copy = std::make_shared<Inode>();
    for (Image* image : {&copy->cached, &copy->durable}) {
      image->Resize(inode->cached.size());
      if (inode->cached.size() > 0) std::memcpy(image->data(), inode->cached.data(), inode->cached.size());
    }
    copy->modified_ms = inode->modified_ms;
    names_[path] = copy;
    durable_names_[path] = std::move(copy);
  }
}

void SimDisk::CloneFrom(const SimDisk& other) {
  std::map<const Inode*, std::shared_ptr<Inode>> copies;
  const auto copy_of = [&copies](const std::shared_ptr<Inode>& inode) -> std::shared_ptr<Inode> {
    if (inode == nullptr) return nullptr;
    std::shared_ptr<Inode>& copy = copies[inode.get()];
    if (copy != nullptr) return copy;
    copy = std::make_shared<Inode>();
    copy->cached.CopyFrom(inode->cached);
    copy->durable.CopyFrom(inode->durable);
    inode->ForEachDirtyPage([&copy](size_t page) { copy->dirty_pages.insert(page); });
    copy->size_dirty = inode->size_dirty;
    copy->modified_ms = inode->modified_ms;
    return copy;
  };
  names_.clear();
  durable_names_.clear();
  for (const auto& [path, inode] : other.names_) names_[path] = copy_of(inode);
  for (const auto& [path, inode] : other.durable_names_) durable_names_[path] = copy_of(inode);
  pending_names_ = other.pending_names_;
  for (auto& changes : pending_names_) {
    for (NameChange& change : changes) change.inode = copy_of(change.inode);
  }
  directories_ = other.directories_;
  durable_directories_ = other.durable_directories_;
  counters_.crashes = other.counters_.crashes;  // Part of the boot id.
}

std::vector<std::string> SimDisk::Files() const {
  std::vector<std::string> out;
  for (const auto& [path, inode] : names_) out.push_back(path);
  return out;
}

DiskSpace SimDisk::SpaceOf(const std::string& path) const {
  for (const auto& [directory, bytes] : mounts_) {
    if (path != directory && !path.starts_with(directory + "/")) continue;
    uint64_t used = 0;
    for (const auto& [name, inode] : names_) {
      if (name.starts_with(directory + "/")) used += inode->cached.size();
    }
    return {bytes, bytes - std::min(bytes, used)};
  }
  const uint64_t used = UsedBytes() + space_limit_ / 100 * occupied_percent_;
  return {space_limit_, space_limit_ - std::min(space_limit_, used), inodes_, inodes_};
}

uint64_t SimDisk::UsedBytes() const {
  uint64_t used = 0;
  for (const auto& [path, inode] : names_) used += inode->cached.size();
  return used;
}

}  // namespace orbitmq::sim
