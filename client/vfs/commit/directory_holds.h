// DirectoryHolds: keeps other clients from removing a directory in which a program here is writing a new file.
//
// Other clients do not see the file yet, so the directory looks empty to them. This client therefore holds it at its shard
// (shard::Hold) until its last new file is committed or removed. A file that is closed within kYoung costs no request. If the
// directory is removed before the hold arrives, or while the client is cut off, new_home.h saves the file.
#pragma once

#include <deque>
#include <map>
#include "client/vfs/nodes.h"

namespace skua::vfs {

class Vfs;

class DirectoryHolds {
public:
    static constexpr u64 kYoung = 100 * kMillisecond;

    explicit DirectoryHolds(Vfs& vfs) : vfs_(vfs) {}

    // A name that only this client sees has appeared, or has left `dir`.
    void created(const NodePtr& file);
    void left(InodeId dir);
    // As left(). If it was the last one, other clients can remove the directory afterwards.
    Task<> settle(InodeId dir);
    void stop();

private:
    struct Young {
        u64 until = 0;
        std::weak_ptr<Node> file;
    };
    struct Held {
        Event emptied, progress;
    };
    bool needed(InodeId dir) const;
    Task<> watchYoung();
    Task<> keep(InodeId dir, std::shared_ptr<Held> held);

    Vfs& vfs_;
    std::deque<Young> young_;
    std::map<InodeId, std::shared_ptr<Held>> held_;
    bool watching_ = false;
    Event stop_;
};

} // namespace skua::vfs
