/** The contract between the benchmark and a job, which is a real program with a client on one host and a server on the other. */
import type { JobContainer } from "./container.ts";

export interface Job {
  /** Rounds before the counted ones. `--rounds` also limits them, so that a trial run is short. */
  readonly warmUpRounds: number;
  /** Writes the job's own files into a folder. Returns the options of `docker run` that give a container the programs. */
  prepare(folder: string): readonly string[];
  /** Starts the job on one network. Removing the containers ends it. */
  start(client: JobContainer, server: JobContainer): Promise<readonly Work[]>;
}

/** The work of one row of the result. */
export interface Work {
  readonly metric: string;
  readonly bound: "at most" | "at least";
  /** The payload of a turn from and to the client. At least these bytes must cross the link between the hosts. */
  readonly sentBytes: number;
  readonly receivedBytes: number;
  /** Does the work once, and returns its figure. @throws if the program's result is wrong */
  turn(): Promise<number> | number;
}
