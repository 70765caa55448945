/** Debian's PostgreSQL on a host of a lab, and its client for containers that have only busybox. */
import { copyFileSync, existsSync, mkdirSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { run, waitFor } from "./command.ts";
import type { Host } from "./host.ts";

const releases = "/usr/lib/postgresql";

export function postgresBinDir(): string {
  const binDirs = readdirSync(releases).map((release) => join(releases, release, "bin"));
  return binDirs.find((each) => existsSync(join(each, "initdb"))) ?? releases;
}

/** Returns a command prefix for a program of the user postgres. Its namespaces end PostgreSQL and its shared memory with it. */
export function asPostgres(home: string): string[] {
  const contained = [
    "unshare",
    "--ipc",
    "--pid",
    "--fork",
    "--kill-child",
    "--mount-proc",
    "sh",
    "-c",
    '"$@"; exit',
    "sh",
  ];
  return [
    ...contained,
    "setpriv",
    "--reuid=postgres",
    "--regid=postgres",
    "--clear-groups",
    "env",
    "-C",
    home,
  ];
}

/** Starts a server that admits only these addresses. */
export async function startPostgres(host: Host, admitted: readonly string[]): Promise<void> {
  // PostgreSQL refuses to run as root, and only root can enter the folders of a laboratory.
  const home = `/run/postgres-${host.name}`;
  mkdirSync(home);
  run(["chown", "postgres:", home]);
  const bin = postgresBinDir();
  const settings = `-k ${home} -h 0.0.0.0 -c shared_buffers=16MB -c dynamic_shared_memory_type=mmap`;
  const script = `${bin}/initdb --no-sync --locale C data
    printf 'host all all %s/32 trust\\n' ${admitted.join(" ")} >data/pg_hba.conf
    exec ${bin}/postgres -D data ${settings}`;
  const server = host.start([...asPostgres(home), "sh", "-ec", script]);
  await waitFor("PostgreSQL", () => server.stderr.includes("ready to accept connections"));
}

/** Copies psql and its libraries into a folder, and returns its command line for a container that has the folder at `/psql`. */
export function copyPsql(folder: string): string {
  const psql = join(postgresBinDir(), "psql");
  const libraries = run(["ldd", psql]).match(/\/\S+/g) ?? [];
  mkdirSync(folder, { recursive: true });
  for (const file of [psql, ...libraries]) copyFileSync(file, join(folder, basename(file)));
  const loader = basename(libraries.find((file) => file.includes("/ld-")) ?? "");
  return `/psql/${loader} --library-path /psql /psql/psql`;
}
