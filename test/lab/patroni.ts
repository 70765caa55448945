/** A member of the Patroni cluster `pg`, with Debian's PostgreSQL. It uses the Consul agent of its host, and registers the service `pg`. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Background, run } from "./command.ts";
import type { Host } from "./host.ts";
import { asPostgres, postgresBinDir } from "./postgres.ts";

export class Patroni {
  readonly host: Host;
  readonly process: Background;
  readonly #binDir: string;

  constructor(host: Host, token: string) {
    this.host = host;
    this.#binDir = postgresBinDir();
    // PostgreSQL refuses to run as root, and only root can enter the folders of a laboratory.
    const home = `/run/patroni-${host.name}`;
    const settings = {
      scope: "pg",
      name: host.name,
      consul: { host: "127.0.0.1:8500", token, register_service: true },
      restapi: { listen: "0.0.0.0:8008", connect_address: `${host.address}:8008` },
      bootstrap: {
        dcs: { ttl: 30, loop_wait: 2, retry_timeout: 10 },
        initdb: ["no-sync", { locale: "C" }],
      },
      postgresql: {
        listen: "0.0.0.0:5432",
        connect_address: `${host.address}:5432`,
        bin_dir: this.#binDir,
        data_dir: join(home, "data"),
        pgpass: join(home, "pgpass"),
        authentication: { superuser: { username: "postgres" }, replication: { username: "replicator" } },
        pg_hba: ["local all all trust", "host all all all trust", "host replication all all trust"],
        // A killed PostgreSQL would leave its shared memory in /dev/shm.
        parameters: {
          unix_socket_directories: home,
          shared_buffers: "16MB",
          dynamic_shared_memory_type: "mmap",
        },
        basebackup: [{ checkpoint: "fast" }],
      },
    };
    mkdirSync(home);
    writeFileSync(join(home, "patroni.yml"), JSON.stringify(settings));
    run(["chown", "-R", "postgres:", home]);
    this.process = host.start([...asPostgres(home), "patroni", "patroni.yml"], { HOME: home });
  }

  /** @throws if the statement fails */
  sql(statement: string): string {
    const psql = [join(this.#binDir, "psql"), "-h", "127.0.0.1", "-U", "postgres"];
    return this.host.run([...psql, "-XAtc", statement]).trim();
  }

  /** Asks Patroni to make another member the primary, and returns its answer. */
  async switchOver({ host: candidate }: Patroni): Promise<string> {
    const body = JSON.stringify({ leader: this.host.name, candidate: candidate.name });
    return (await this.host.runAsync(["curl", "-s", "-d", body, "http://127.0.0.1:8008/switchover"])).stdout;
  }
}
