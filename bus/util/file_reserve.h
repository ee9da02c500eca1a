// Keeps the lowest descriptor numbers of the process for files. Any thread.
//
// The kernel gives a new file the lowest free number, and fails if that number is not below RLIMIT_NOFILE. Every
// connection therefore moves to a number above the reserve as soon as it has been accepted or created. However many
// connections there are, files can still be opened, also by libraries and after the limit has been lowered. For the
// same reason, a listener can always accept a connection in order to refuse it.
#ifndef SKEIN_BUS_UTIL_FILE_RESERVE_H_
#define SKEIN_BUS_UTIL_FILE_RESERVE_H_

namespace skein::bus {

// Reserves the numbers below `count`. Initially none are reserved. See node/net/descriptor_budget.h.
void SetFileReserve(int count);

// Replaces `*fd`, a new socket that nothing watches yet, with a descriptor above the reserve. If none is free, returns
// false and sets errno. `*fd` is then unchanged, and the caller must close it.
[[nodiscard]] bool LeaveFileReserve(int* fd);

// Like LeaveFileReserve, but falls back to the reserve as long as that leaves a few numbers for files. It is for the
// limited connections of probes and metrics, which must be able to report a shortage.
[[nodiscard]] bool LeaveRoomForFiles(int* fd);

}  // namespace skein::bus

#endif  // SKEIN_BUS_UTIL_FILE_RESERVE_H_
