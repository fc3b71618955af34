// Linked into libskua.so with --wrap=__cxa_atexit. A program may exit while the library's threads run, and these must not find
// static objects destroyed, or OpenSSL cleaned up. The program's own exit handlers are not affected.
extern "C" int __wrap___cxa_atexit(void (*)(void*), void*, void*) { return 0; }
