#include "core/async/offload.h"

namespace skua {

Offload::Offload(Ring& ring, unsigned threads, std::string name)
    : threads_(name, threads, [](Job*& job) { job->f_(); }, [this, &ring] { ring.post([this] { deliver(); }); }) {
    threads_.startAll();
}

Offload::~Offload() { CHECK(threads_.stop() == 0); }

void Offload::Job::await_suspend(std::coroutine_handle<> h) {
    waiter_ = h;
    under_way_ = true;
    pool_.threads_.add(this);
}

void Offload::deliver() {
    for (Job* job : threads_.takeFinished()) {
        job->under_way_ = false;
        ReadyQueue::push(job->waiter_);
    }
}

} // namespace skua
