// Loaded before a node (LD_PRELOAD): gives names addresses that no server need know. SKEIN_NAMES says "NAME ADDRESS...";
// a lookup of a name without addresses never returns, and leaves a file `looking-up` where the node runs.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

typedef int Lookup(const char*, const char*, const struct addrinfo*, struct addrinfo**);

int getaddrinfo(const char* name, const char* service, const struct addrinfo* hints, struct addrinfo** found) {
  Lookup* const real = (Lookup*)dlsym(RTLD_NEXT, "getaddrinfo");
  char words[1024] = "", *rest = words;
  const char* const names = getenv("SKEIN_NAMES");
  if (names != NULL) strncpy(words, names, sizeof(words) - 1);
  const char* const known = strtok_r(rest, " ", &rest);
  if (name == NULL || known == NULL || strcmp(name, known) != 0) return real(name, service, hints, found);
  struct addrinfo** end = found;
  *found = NULL;
  for (const char* address; (address = strtok_r(rest, " ", &rest)) != NULL;) {
    const int error = real(address, service, hints, end);
    if (error != 0) return error;
    while (*end != NULL) end = &(*end)->ai_next;
  }
  if (*found != NULL) return 0;
  close(open("looking-up", O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
  for (;;) pause();
}
