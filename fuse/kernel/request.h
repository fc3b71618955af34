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

    // `answer` is one of libfuse's functions fuse_reply_*().
    template <class Function, class... Arguments>
    bool reply(Function answer, Arguments... arguments) {
        fuse_req_t req = std::exchange(state_->req, nullptr);
        return req && answer(req, arguments...) == 0;
    }
    bool fail(int errnum) { return reply(fuse_reply_err, errnum); }
    bool fail(const Error& error);
    bool ok() { return fail(0); }
    bool attr(const struct stat& st, Wall birth, double timeout); // of GETATTR, which may be a statx()
    bool bytes(std::string_view bytes) { return reply(fuse_reply_buf, bytes.data(), bytes.size()); }
    bool buffers(const std::vector<Buffer>& buffers);

    fuse_req_t raw() const { return state_->req; }
    // The caller has got a signal, of whatever kind; only requests that may wait for long on purpose look.
    bool interrupted() const override { return state_->signalled(); }
    bool gone() const override { return !state_->req; } // It is answered, and its bytes are gone.
    // The kernel (FUSE_HANDLE_KILLPRIV_V2, Linux 5.12) marks such requests. An older kernel changes the mode itself.
    bool takesPrivileges() const override { return state_->asked.takes_privileges; }
    // Answers with a node that counts one lookup, and takes that back if the caller has gone.
    void entry(const NodePtr& node);

private:
    std::unique_ptr<Interrupts::Flight> state_;
};

} // namespace skua::fuse
