// Request: one of the kernel's requests, to be answered exactly once, then or later.
//
// Each answering function says whether the kernel took it: false, and the caller had gone (or was interrupted, see
// interrupts.h); who gave it a handle or a lookup takes that back. One that is destroyed unanswered answers EIO.
#pragma once

#include <memory>
#include <string_view>
#include <vector>
#include "core/async/buffer.h"
#include "fuse/cache/names.h"
#include "fuse/kernel/interrupts.h"

namespace skua::fuse {

class Mount;

class Request final : public KernelCall {
public:
    Request(Mount& mount, fuse_req_t req);
    Request(Request&&) noexcept = default;
    Request& operator=(Request&&) = delete;
    ~Request() override;

    bool fail(int errnum);
    bool fail(const Error& error);
    bool ok() { return fail(0); }
    bool entry(const fuse_entry_param& e);
    bool create(const fuse_entry_param& e, const fuse_file_info& fi);
    bool attr(const struct stat& st, double timeout);
    bool attr(const struct stat& st, Wall birth, double timeout); // of GETATTR, which may be a statx()
    bool open(const fuse_file_info& fi);
    bool wrote(std::size_t bytes);
    bool bytes(std::string_view bytes);
    bool buffers(const std::vector<Buffer>& buffers);
    bool link(const std::string& target);
    bool space(const struct statvfs& space);
    bool xattrSize(std::size_t bytes);
    bool position(u64 offset);
    bool lock(const struct flock& lock);

    fuse_req_t raw() const;
    bool answered() const { return !state_->req; } // its bytes are gone
    // The caller has got a signal, of whatever kind; only requests that may wait for long on purpose look.
    bool interrupted() const override { return state_->signalled(); }
    bool gone() const override { return answered(); }
    // The kernel (FUSE_HANDLE_KILLPRIV_V2, Linux 5.12) marks such requests. An older kernel changes the mode itself.
    bool takesPrivileges() const override { return state_->asked.takes_privileges; }
    // Answers with a node that counts one lookup, and takes that back if the caller has gone.
    void entry(const NodePtr& node);

private:
    fuse_req_t take(); // null: it was answered already
    std::unique_ptr<Interrupts::Flight> state_;
};

} // namespace skua::fuse
