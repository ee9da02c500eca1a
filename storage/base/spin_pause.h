#ifndef SKEIN_STORAGE_BASE_SPIN_PAUSE_H_
#define SKEIN_STORAGE_BASE_SPIN_PAUSE_H_

namespace skein::storage {

// One step of a busy wait.
inline void SpinPause() {
#if defined(__x86_64__)
  __builtin_ia32_pause();
#elif defined(__aarch64__)
  asm volatile("yield");
#endif
}

}  // namespace skein::storage

#endif  // SKEIN_STORAGE_BASE_SPIN_PAUSE_H_
