/** Two machines that `heddle init` and `heddle join` have set up, with Docker, and lookups while a unit restarts. */
import { join } from "node:path";
import { type Background, waitFor } from "./command.ts";
import type { PackagedHost, PackagedHosts } from "./packaged-hosts.ts";

/** The machines by the unit that runs on them. */
export type RestartFabric = Readonly<Record<"heddle" | "heddle-agent", PackagedHost>>;

export interface Lookups {
  /** A line for each wrong or missing answer. */
  readonly faults: string;
  readonly slowestMs: number;
}

const web = { name: "web.service.consul", address: "192.0.2.7" };

/** Both engines have the image `box` and the network `shop`. */
export async function startRestartFabric(hosts: PackagedHosts): Promise<RestartFabric> {
  const [first, second] = await Promise.all([hosts.add("first"), hosts.add("second")]);
  second.sh(`heddle join ${JSON.parse(first.sh("heddle init --json")).join}`);
  first.sh(
    `heddle network create shop --pool 10.50.0.0/16; heddle service register --name web --address ${web.address}`,
  );
  for (const machine of [first, second])
    machine.sh(`systemctl start docker; docker import /srv/box.tar box
      docker network create -d heddle --ipam-driver heddle --subnet 10.50.0.0/16 shop`);
  return { heddle: first, "heddle-agent": second };
}

/** The first further server moves the store into etcd. */
export async function addServer(
  hosts: PackagedHosts,
  { heddle }: RestartFabric,
  name: string,
): Promise<void> {
  const machine = await hosts.add(name);
  machine.sh(`heddle join ${JSON.parse(heddle.sh("heddle token create --role server --json")).join}`);
}

/** Runs a script of this folder in the machine's network. */
export function startClient(machine: PackagedHost, script: string, ...words: readonly string[]): Background {
  return machine.host.start([process.execPath, join(import.meta.dirname, script), ...words]);
}

/** Looks up a name on the host's and on the containers' listener during a command. */
export async function lookUpDuring(machine: PackagedHost, command: string): Promise<Lookups> {
  const streams = [
    ["127.0.0.1", "8600"],
    ["169.254.1.1", "53"],
  ].map((server) => startClient(machine, "lookup-stream.ts", web.name, web.address, ...server));
  const further = async (answers: number) => {
    const goals = streams.map(({ stdout }) => stdout.length + answers);
    await waitFor("further answers", () =>
      streams.every(({ stdout }, at) => stdout.length >= (goals[at] ?? 0)),
    );
  };
  try {
    await further(5);
    machine.sh(command);
    // The answers that have waited come first. A lost query is reported after 100 later ones.
    await waitFor("the next process", () => machine.sh("heddle status"));
    await further(1);
    await further(120);
  } finally {
    await Promise.all(streams.map((stream) => stream.killHard()));
  }
  return {
    faults: streams.map(({ stdout }) => stdout.replaceAll(/\.{2,}|^\.$/g, "")).join(""),
    slowestMs: Math.max(...streams.map(({ stderr }) => Number(stderr.trim().split("\n").at(-1)))),
  };
}
