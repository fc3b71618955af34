// A backup of the metadata, as a file: rows of every group, all as they were at one moment (core/data/backup.h).
//
//   "SKUABACKUP 1\n"   then frames:   kind 1 · length 4 · XXH3-64 of kind, length and bytes 8 · bytes
//   H  BackupHead      first
//   P  BackupPart      those of one group in their order, those of different groups mixed
//   E  BackupEnd       last: a file without it is not whole
//
// It has names and attributes of all files, and small contents, so only its owner may read it; it has no keys. The writer writes
// NAME.new, and renames that when all of it is on the disk: an older backup of the name stays until then. Blocking calls.
#pragma once

#include <cstdio>
#include <map>
#include <memory>
#include <string>
#include <vector>
#include "core/base/result.h"
#include "core/data/backup.h"

namespace skua::admin {

struct BackupHead {
    ClusterId cluster;
    u64 backup = 0; // drawn for this one
    Wall taken;     // the latest of all groups
    u16 shards = 0;
    std::string release;
    FIELDS(cluster, backup, taken, shards, release)
};
struct BackupPart {
    GroupId group;
    u64 part = 0; // from 0, of the group
    std::vector<backup::Row> rows;
    FIELDS(group, part, rows)
};
struct BackedUpGroup {
    GroupId group;
    u64 parts = 0, rows = 0;
    Age age;
    u32 level = 0;
    FIELDS(group, parts, rows, age, level)
};
struct BackupEnd {
    std::vector<BackedUpGroup> groups;
    FIELDS(groups)
};

class BackupWriter {
public:
    // Busy: another one writes the same file.
    static Result<std::unique_ptr<BackupWriter>> create(const std::string& path);
    ~BackupWriter(); // what is not finished goes
    BackupWriter(const BackupWriter&) = delete;

    Result<> begin(const BackupHead& head); // again: anew
    Result<> add(const BackupPart& part);
    Result<> finish(const BackupEnd& end);
    const std::string& path() const { return path_; }
    std::string partialPath() const { return path_ + ".new"; } // for a program that removes it when a signal ends it
    u64 bytes() const { return bytes_; }

private:
    BackupWriter(std::string path, int file) : path_(std::move(path)), file_(file) {}
    Result<> write(std::string_view bytes);
    template <class T>
    Result<> frame(char kind, const T& value);
    std::string path_;
    int file_ = -1;
    u64 bytes_ = 0;
    bool finished_ = false;
};

struct Backup {
    BackupHead head;
    BackupEnd end;
    u64 bytes = 0;
};
// Part after part. An Error names the file, and what is wrong with it.
class BackupReader {
public:
    static Result<BackupReader> open(const std::string& path);
    Result<bool> next(BackupPart& part); // false: that was all, and the file is whole
    const Backup& backup() const { return backup_; }

private:
    explicit BackupReader(std::string path) : path_(std::move(path)) {}
    Result<std::pair<char, std::string>> frame();
    bool read(std::string& to, std::size_t size);
    Error damaged(const char* what) const;
    std::string path_;
    std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_{nullptr, &std::fclose};
    Backup backup_;
    std::map<GroupId, BackedUpGroup> found_;
};
// All of it is read, and nothing is wrong.
Result<Backup> checkBackup(const std::string& path);

// For a folder: a name with the time in it, to write to; the newest one that is there, to read.
std::string backupToWrite(const std::string& path, Wall now);
Result<std::string> backupToRead(const std::string& path);
// Removes the partial backups that killed commands have left in a folder. Those that a command still writes stay.
void removePartialBackups(const std::string& folder);

} // namespace skua::admin
