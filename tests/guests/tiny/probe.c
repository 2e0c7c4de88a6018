// probe run ADDRESS [DISK]: shows ADDRESS what happens to this guest, until it cannot report any more.
//   UDP port 7001 gets a numbered datagram every 10 ms.
//   TCP port 7002 gets a line for each record on the disk: its number, sent after the flush, and the number of failed writes since the start.
//   With a second disk, each record is written there when the first one has it.
//   Meanwhile, random blocks are overwritten without a flush. These writes are numbered too, and each record names the last one that its flush covers.
// probe last [DISK]: prints the number of the last record on the disk, and "whole" if no earlier record is missing, otherwise "gaps".
//   With a second disk, the record is the last one on both. If a disk is older than the other one, it has gaps. Fails if another probe runs.
#include <arpa/inet.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

enum { BLOCK = 4096, PAUSE_US = 10000, BEAT_PORT = 7001, RECORD_PORT = 7002 };

// Records overwrite each other in a ring behind the partitions of the image. Its blocks are far apart, so that a disk that was copied
// at different moments has gaps.
enum { SLOTS = 256, STRIDE = 256 << 10, RING = 48 << 20, LOAD = 192 << 20, LOAD_BLOCKS = 16384 };

static const char *address;
static int disk, second = -1;
static _Atomic unsigned failed;
static _Atomic uint64_t loaded;

static void *new_block(void) {
  void *block;
  if (posix_memalign(&block, BLOCK, BLOCK)) abort();
  return memset(block, 0, BLOCK);
}

static int connect_to(int type, int port) {
  struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
  int s = socket(AF_INET, type, 0);
  if (inet_pton(AF_INET, address, &to.sin_addr) != 1 || connect(s, (struct sockaddr *)&to, sizeof to)) {
    fprintf(stderr, "probe: cannot reach %s\n", address);
    exit(1);
  }
  return s;
}

static void *beat(void *unused) {
  int s = connect_to(SOCK_DGRAM, BEAT_PORT);
  char text[24];
  for (unsigned n = 1;; n++) {
    // A lost datagram is what the observer looks for, so errors are not handled here.
    (void)!write(s, text, sprintf(text, "%u", n));
    usleep(PAUSE_US);
  }
  return unused;
}

static void *load(void *unused) {
  uint64_t *block = new_block();
  for (;;) {
    block[0] = loaded + 1;
    if (pwrite(disk, block, BLOCK, LOAD + (off_t)(random() % LOAD_BLOCKS) * BLOCK) != BLOCK) failed++;
    loaded++;
    usleep(PAUSE_US);
  }
  return unused;
}

static uint64_t last_record_on(int disk, int *is_whole) {
  uint64_t *block = new_block(), found[SLOTS], last = 0;
  for (int i = 0; i < SLOTS; i++) {
    if (pread(disk, block, BLOCK, RING + (off_t)i * STRIDE) != BLOCK) abort();
    // The second number shows that this is a record.
    found[i] = block[0] == ~block[1] ? block[0] : 0;
    if (found[i] > last) last = found[i];
  }
  *is_whole = 1;
  for (uint64_t n = last; n > 0 && n + SLOTS > last; n--) *is_whole &= found[n % SLOTS] == n;
  return last;
}

static uint64_t last_record(int *is_whole) {
  int is_second_whole = 1;
  uint64_t first = last_record_on(disk, is_whole), last = second < 0 ? first : last_record_on(second, &is_second_whole);
  if (second >= 0) *is_whole &= is_second_whole && (last == first || last + 1 == first);
  return last;
}

static int write_record(int disk, const void *block, uint64_t n) {
  return pwrite(disk, block, BLOCK, RING + (off_t)(n % SLOTS) * STRIDE) != BLOCK || fdatasync(disk);
}

static int write_records(void) {
  int is_whole, s = connect_to(SOCK_STREAM, RECORD_PORT);
  uint64_t *block = new_block(), n = last_record(&is_whole);
  char line[48];
  pthread_t thread;
  // Begin above the numbers of earlier boots.
  loaded = n << 32;
  if (pthread_create(&thread, NULL, load, NULL)) return 1;
  for (;;) {
    block[0] = ++n;
    block[1] = ~n;
    block[2] = loaded;
    if (write_record(disk, block, n) || (second >= 0 && write_record(second, block, n))) failed++;
    int length = sprintf(line, "%llu %u\n", (unsigned long long)n, failed);
    if (write(s, line, length) != length) return 1;
    usleep(PAUSE_US);
  }
}

int main(int argc, char **argv) {
  disk = open("/dev/vda", O_RDWR | O_DIRECT);
  int is_run = argc >= 3 && !strcmp(argv[1], "run");
  if (argc == 3 + is_run && (second = open(argv[2 + is_run], O_RDWR | O_DIRECT)) < 0) return 1;
  // A disk that is read while another probe writes it would seem to have gaps.
  if (flock(disk, is_run ? LOCK_EX : LOCK_EX | LOCK_NB)) return 1;
  if (is_run) {
    pthread_t thread;
    address = argv[2];
    if (pthread_create(&thread, NULL, beat, NULL)) return 1;
    return write_records();
  }
  if (argc >= 2 && !strcmp(argv[1], "last")) {
    int is_whole;
    uint64_t n = last_record(&is_whole);
    return printf("%llu %s\n", (unsigned long long)n, is_whole ? "whole" : "gaps") < 0;
  }
  return 2;
}
