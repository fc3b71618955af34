#include "core/store/room_files.h"

#include <rocksdb/file_system.h>
#include <sys/statvfs.h>
#include <chrono>
#include <thread>

namespace skua::store {

void RoomFiles::waitForRoom() {
    auto room = [&] {
        struct statvfs st;
        return !armed_ || statvfs(dir_.c_str(), &st) != 0 || st.f_bavail * st.f_frsize >= kLeastRoom;
    };
    if (room()) return;
    waiting_++;
    while (!room()) std::this_thread::sleep_for(std::chrono::milliseconds(kLookAgainMs));
    waiting_--;
}

class RoomFiles::File final : public rocksdb::FSWritableFileOwnerWrapper {
public:
    File(std::unique_ptr<rocksdb::FSWritableFile>&& file, RoomFiles& room)
        : FSWritableFileOwnerWrapper(std::move(file)), room_(room) {}
    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
        room_.waitForRoom();
        return target()->Append(data, options, debug);
    }
    rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                             const rocksdb::DataVerificationInfo& info, rocksdb::IODebugContext* debug) override {
        room_.waitForRoom();
        return target()->Append(data, options, info, debug);
    }

private:
    RoomFiles& room_;
};

class RoomFiles::Files final : public rocksdb::FileSystemWrapper {
public:
    explicit Files(RoomFiles& room) : FileSystemWrapper(rocksdb::FileSystem::Default()), room_(room) {}
    const char* Name() const override { return "RoomFiles"; }
    rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSWritableFile>* file, rocksdb::IODebugContext* debug) override {
        room_.waitForRoom();
        std::unique_ptr<rocksdb::FSWritableFile> plain;
        rocksdb::IOStatus made = target()->NewWritableFile(name, options, &plain, debug);
        if (made.ok()) *file = std::make_unique<File>(std::move(plain), room_);
        return made;
    }

private:
    RoomFiles& room_;
};

RoomFiles::RoomFiles(std::string dir) : dir_(std::move(dir)), env_(rocksdb::NewCompositeEnv(std::make_shared<Files>(*this))) {}

} // namespace skua::store
