// Folds: turns the patches of files that this client has edited into spans, in the background (shard/content/patches.h).
//
//   while a file is being edited   windows with 512 patched pages; and the fullest ones, while the file has 8,192
//   after 10 seconds without edits   all windows, if the file has more than 16 patched pages
//
// It folds one full window or several sparse ones at a time, and edits go on meanwhile. Nothing depends on a fold: patches that a
// client leaves behind stay until the next client edits the file.
#pragma once

#include <map>
#include "core/async/sync.h"
#include "shard/messages.h"

namespace skua::client {

class Client;

// Folds the window that begins at `offset`. Conflict, Stale: another edit or fold has changed its spans.
Task<Result<>> foldWindow(Client& client, InodeId inode, Policy policy, u64 offset);

class Folds {
public:
    explicit Folds(Client& client) : client_(client) {}
    void edited(const shard::EditContent::Reply& reply, const Policy& policy);
    // The shard has refused a patch, because the file has too many. Folds its fullest window now.
    Task<> makeRoom(InodeId inode, Policy policy);
    void stop() { work_.set(); }

private:
    struct File {
        Policy policy;
        Monotonic idle_at, not_before;
        bool crowded = false;
        u32 failures = 0;
        // The fullest windows of the last listing, the fullest last. Listing them for each fold would cost more than the folds.
        std::vector<shard::PatchedWindow> windows{};
        u32 pages = 0; // of the file, as last heard and less those folded since
    };
    bool stopping() const { return work_.isSet(); }
    Task<> run();
    Task<Result<bool>> foldSome(InodeId inode, File& file, bool idle); // false: nothing was due
    Task<Result<>> listWindows(InodeId inode, File& file, bool idle);

    Client& client_;
    std::map<InodeId, File> files_;
    bool running_ = false;
    Event work_; // pulses when a file becomes crowded, and is set by stop()
};

} // namespace skua::client
