// Interrupts: ends the wait of a program that is being killed. Its request is answered with an error, and the work goes on.
//
// Other signals interrupt nothing, as on a hard NFS mount: programs do not expect EINTR from files. The kernel's INTERRUPT does
// not name the signal, so /proc is asked. And the kernel sends none for direct I/O, so /proc is also asked about every request
// that takes long.
//
// /proc says nothing about a program outside the driver's PID namespace. Any signal interrupts such a program, but only while the
// mount waits for servers.
#pragma once

#include <functional>
#include <list>
#include <map>
#include "core/async/sync.h"
#include "fuse/kernel/session.h"

namespace skua::fuse {

class Mount;

class Interrupts {
public:
    explicit Interrupts(Mount& mount) : mount_(mount) {}

    // A request of the kernel. It is watched until it is answered.
    class Flight {
    public:
        Flight(Interrupts& interrupts, fuse_req_t request, const Queue::Asked& what);
        ~Flight() { interrupts_.flights_.erase(place_); }
        Flight(const Flight&) = delete;
        bool signalled() const { return signalledAt_.has_value(); }

        fuse_req_t req; // null: answered
        const Queue::Asked asked;

    private:
        friend Interrupts;
        static void onSignal(fuse_req_t, void* flight);

        Interrupts& interrupts_;
        const std::list<Flight*>::iterator place_;
        const pid_t pid_;
        u64 lookAt_;
        std::optional<u64> signalledAt_;
    };

    std::function<bool()> serversMissing = [] { return false; };

private:
    Task<> watch();
    void look(Flight& flight, u64 now);

    Mount& mount_;
    std::list<Flight*> flights_;
    std::map<u64, u64> closeUntil_; // by inode: an unseen program was interrupted there, and may be about to close it
    Event signal_;
    bool watching_ = false;
};

} // namespace skua::fuse
