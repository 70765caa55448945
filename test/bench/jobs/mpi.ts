/** Open MPI over TCP, with one rank on each host. `mpirun` starts the other rank by ssh, and mpi.c has the method. */
import { join } from "node:path";
import { waitFor } from "../../lab/command.ts";
import { compileForMpi, jobVolumes, sshd } from "../../lab/job-programs.ts";
import type { Job } from "./job.ts";

const roundTrips = 5_000;
const wordBytes = 8;
const windows = 4;
const streamBytes = windows * 64 * 2 ** 20;

const settings = Object.entries({
  pml: "ob1",
  btl: "tcp,self",
  // Open MPI would also try Docker's bridges, whose addresses are the same on both hosts.
  btl_tcp_if_include: "eth0",
  oob_tcp_if_include: "eth0",
}).flatMap((setting) => ["--mca", ...setting]);

export const mpi: Job = {
  warmUpRounds: 1,
  prepare(folder) {
    compileForMpi(join(import.meta.dirname, "mpi.c"), join(folder, "ranks"));
    return [...jobVolumes, `--volume=${folder}:/job:ro`];
  },
  async start(client, server) {
    server.start(...sshd);
    await waitFor("sshd", () => client.run("ssh", "server", "true"));
    const secondsOf = client.converse(
      "mpirun",
      ...settings,
      "--bind-to",
      "none",
      "--host",
      "client,server",
      "/job/ranks",
    );
    return [
      {
        // Half a round trip, as MPI's benchmarks report it.
        metric: "mpi_latency_us",
        bound: "at most",
        sentBytes: roundTrips * wordBytes,
        receivedBytes: roundTrips * wordBytes,
        turn: async () => ((await secondsOf(`latency ${roundTrips}`)) * 1e6) / roundTrips / 2,
      },
      {
        metric: "mpi_bandwidth_mb_per_s",
        bound: "at least",
        sentBytes: streamBytes,
        receivedBytes: windows * wordBytes,
        turn: async () => streamBytes / 1e6 / (await secondsOf(`bandwidth ${windows}`)),
      },
    ];
  },
};
