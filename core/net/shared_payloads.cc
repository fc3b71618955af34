#include "core/net/shared_payloads.h"

#include <sys/mman.h>
#include <atomic>

namespace skua::net {
namespace {

constexpr std::size_t kSlotsPerHugePage = SharedMemory::kHugePage / SharedPayloads::kSlotBytes;

std::atomic<std::size_t> slots_of_server{0};

} // namespace

struct SharedPayloads::Control {
    std::atomic<u32> attached;
    std::atomic<u32> held[kSlots];
};

SharedPayloads::Control& SharedPayloads::control() const { return *reinterpret_cast<Control*>(slotAt(kSlots)); }

SharedPayloads::~SharedPayloads() { slots_of_server -= taken_.size(); }

std::shared_ptr<SharedPayloads> SharedPayloads::make() {
    auto made = std::make_shared<SharedPayloads>();
    if (!made->memory_.make() || ::madvise(&made->control(), sizeof(Control), MADV_POPULATE_WRITE) != 0) return nullptr;
    return made;
}

bool SharedPayloads::addSlots() {
    if (taken_.size() == kSlots || slots_of_server >= kSlotsPerServer) return false;
    if (!memory_.allocate(taken_.size() * kSlotBytes)) return false;
    taken_.resize(taken_.size() + kSlotsPerHugePage);
    slots_of_server += kSlotsPerHugePage;
    return true;
}

Buffer SharedPayloads::take(std::size_t size) {
    if (size > kSlotBytes || control().attached == 0) return {};
    memory_.withdrawOffer();
    std::size_t slot = 0;
    while (slot < taken_.size() && (!taken_[slot].expired() || control().held[slot] != 0)) slot++;
    if (slot == taken_.size() && !addSlots()) return {};
    const auto owner = std::make_shared<std::shared_ptr<SharedPayloads>>(shared_from_this());
    taken_[slot] = owner;
    return {owner, slotAt(slot), size};
}

SharedPayload SharedPayloads::handOver(const Buffer& payload) {
    for (u32 slot = 0; slot < taken_.size() && !payload.empty(); slot++) {
        if (payload.data() != slotAt(slot)) continue;
        control().held[slot] = 1;
        return {slot, static_cast<u32>(payload.size())};
    }
    return {};
}

std::shared_ptr<SharedPayloads> SharedPayloads::attach(const MemoryOffer& offer) {
    auto found = std::make_shared<SharedPayloads>();
    if (!found->memory_.attach(offer, SharedMemory::Access::kReadWrite)) return nullptr;
    found->control().attached = 1;
    return found;
}

Result<Buffer> SharedPayloads::receive(SharedPayload payload) {
    if (payload.slot >= kSlots || payload.length > kSlotBytes || control().held[payload.slot] == 0)
        return Error(Code::Corrupt, "a reply refers to shared memory that the server has not handed over");
    const auto release = [self = shared_from_this(), slot = payload.slot](void*) { self->control().held[slot] = 0; };
    u8* const bytes = slotAt(payload.slot);
    return Buffer(std::shared_ptr<void>(bytes, release), bytes, payload.length);
}

} // namespace skua::net
