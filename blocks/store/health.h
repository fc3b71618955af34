// Health: whether a disk is there, responds and may be written, and how much room its file system has.
//
// The other parts report what they see. Three I/O errors in a minute, a failed sync, a failed index or any damage make the disk
// read-only until the process ends. Health itself looks at the disk once a second. part.h has the owner and the thread.
#pragma once

#include <deque>
#include "blocks/store/part.h"

namespace skua::blocks {

inline constexpr u64 kLeastFileSystemFree = 32u << 20; // below it the index could not be written

// The bytes that the file system of this folder has left, or 0 if it does not tell. It blocks.
u64 availableIn(const std::string& dir);

class Health : StorePart {
public:
    using StorePart::StorePart;

    bool readOnly() const { return readOnly_; }
    // What is damaged or missing on the disk, for `skua status`; empty: nothing that is known. Then it takes no new blocks.
    const std::string& damage() const { return damage_; }
    // What somebody should look at although the disk takes blocks; empty: nothing.
    const std::string& notice() const { return notice_; }
    // The disk's folder was there a second ago.
    bool present() const { return present_; }
    // The disk has not answered for stall_ns, so a request of this kind would wait too. The only disk of a process never stalls.
    bool stalls(Access access) const;
    // Called every second while the disk stalls.
    void onStall(std::function<void()> told) { onStall_ = std::move(told); }
    u32 errors() const { return errors_; }
    u64 fileSystemFree() const { return fileSystemFree_; } // at the last look

    // The owner calls this once a second.
    void tick();
    void noteTrouble(const char* what, const Error& error); // an I/O error
    void becomeReadOnly(const std::string& why);
    void noteDamage(const std::string& what);
    void setNotice(std::string text) { notice_ = std::move(text); }
    void noteFileSystemFree(u64 bytes) { fileSystemFree_ = bytes; }

private:
    Task<> lookAtDisk();

    bool readOnly_ = false, present_ = true, mounted_ = true, looking_ = false;
    Monotonic ticked_, answered_; // the latter: when the disk itself was last read
    u32 errors_ = 0;
    std::deque<Monotonic> recentErrors_;
    std::string damage_, notice_;
    u64 fileSystemFree_ = 0;
    std::function<void()> onStall_;
};

} // namespace skua::blocks
