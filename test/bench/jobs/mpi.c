/*
 * Two ranks of MPI. For each line `latency COUNT` or `bandwidth COUNT` on its input, rank 0 prints the seconds that the
 * work took. Wrong data aborts the job.
 *
 * Latency is a ping-pong of COUNT messages of 8 bytes each way. Bandwidth is COUNT windows of 64 messages of 1 MiB, each
 * window with one answer. Both follow the method of the OSU micro-benchmarks.
 */
#include <mpi.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum work { END, LATENCY, BANDWIDTH };
enum { WINDOW = 64, MESSAGE_WORDS = (1 << 20) / sizeof(uint64_t), IDLE_POLL_US = 20000 };

static int rank, peer;
static uint64_t message[MESSAGE_WORDS];

static void require(int condition, const char *cause) {
  if (condition) return;
  fprintf(stderr, "rank %d: %s\n", rank, cause);
  MPI_Abort(MPI_COMM_WORLD, 1);
}

static void send_word(uint64_t word) { MPI_Send(&word, 1, MPI_UINT64_T, peer, 0, MPI_COMM_WORLD); }

static uint64_t receive_word(void) {
  uint64_t word;
  MPI_Recv(&word, 1, MPI_UINT64_T, peer, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
  return word;
}

static double latency(uint64_t count) {
  MPI_Barrier(MPI_COMM_WORLD);
  double start = MPI_Wtime();
  for (uint64_t number = 0; number < count; number++) {
    if (rank == 0) send_word(number);
    require(receive_word() == number, "a message has the wrong number");
    if (rank == 1) send_word(number);
  }
  return MPI_Wtime() - start;
}

/* Each message has its own buffer, so that the receiver can check all of them while the clock stands still. */
static double window(uint64_t serial) {
  static uint64_t received[WINDOW][MESSAGE_WORDS];
  MPI_Request requests[WINDOW];
  for (size_t word = 0; word < MESSAGE_WORDS; word++) message[word] = serial << 32 | word;
  MPI_Barrier(MPI_COMM_WORLD);
  double start = MPI_Wtime();
  for (int each = 0; each < WINDOW; each++) {
    if (rank == 0) MPI_Isend(message, MESSAGE_WORDS, MPI_UINT64_T, peer, 0, MPI_COMM_WORLD, &requests[each]);
    else MPI_Irecv(received[each], MESSAGE_WORDS, MPI_UINT64_T, peer, 0, MPI_COMM_WORLD, &requests[each]);
  }
  MPI_Waitall(WINDOW, requests, MPI_STATUSES_IGNORE);
  if (rank == 0) receive_word();
  else send_word(serial);
  double seconds = MPI_Wtime() - start;
  for (int each = 0; rank == 1 && each < WINDOW; each++)
    require(memcmp(received[each], message, sizeof message) == 0, "a message has the wrong content");
  return seconds;
}

static double bandwidth(uint64_t count) {
  static uint64_t serial;
  double seconds = 0;
  while (count--) seconds += window(++serial);
  return seconds;
}

/* Returns the same work on both ranks. A blocking receive would spin, and take a core from the other networks' turns. */
static enum work next_work(uint64_t *count) {
  if (rank == 1) {
    for (int has_message = 0; !has_message; usleep(IDLE_POLL_US))
      MPI_Iprobe(peer, 0, MPI_COMM_WORLD, &has_message, MPI_STATUS_IGNORE);
    *count = receive_word();
    return receive_word();
  }
  char name[16];
  enum work work = END;
  if (scanf("%15s %lu", name, count) == 2) work = strcmp(name, "latency") == 0 ? LATENCY : BANDWIDTH;
  send_word(*count);
  send_word(work);
  return work;
}

int main(int argc, char **argv) {
  MPI_Init(&argc, &argv);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  peer = 1 - rank;
  uint64_t count = 0;
  for (enum work work; (work = next_work(&count)) != END;) {
    double seconds = work == LATENCY ? latency(count) : bandwidth(count);
    /* Rank 1 has checked its data before rank 0 reports. */
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) printf("%.9f\n", seconds);
    fflush(stdout);
  }
  return MPI_Finalize();
}
