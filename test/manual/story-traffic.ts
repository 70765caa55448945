/**
 * The clients of test/long/whole-story.test.ts. They run on the machines, because the commands of a page block the test's
 * process. Each makes one attempt per request, and logs the result in the machine's `/srv/requests`, which outlasts a boot.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { waitFor } from "../lab/command.ts";
import type { PackagedHost } from "../lab/packaged-hosts.ts";

export const logFolder = "/srv/requests";
/** After a boot, Swarm needs a leader and new tasks. */
const answerMs = 300_000;

/** Returns a script for busybox or bash that repeats a request. A container needs the machine's `logFolder`. */
export function clientLoop(name: string, request: string): string {
  const result = `if said=$( (${request}) 2>&1); then result=ok; else result=failed; fi`;
  return `set -f; while sleep 0.5; do ${result}; echo $result $(date +%T) $said >>${logFolder}/${name}; done`;
}

/** Prints the key of an acknowledged write. */
const write = `key=load/$HOSTNAME/$EPOCHREALTIME
  answer=$(curl -sSm 40 -H "X-Consul-Token: $(cat /root/consul.token)" -XPUT -d 1 127.0.0.1:8500/v1/kv/$key)
  [ "$answer" = true ] && echo $key || { echo $answer; false; }`;
const lookUp = "dig +short +tries=1 +time=10 @127.0.0.1 -p 8600 web.service.consul | grep -E '^[0-9.]+$'";

/** Starts a writer of keys and a reader of names at Consul's ports, also at each boot. */
export function startConsulClients(machine: PackagedHost): void {
  for (const [name, request] of Object.entries({ writes: write, lookups: lookUp })) {
    machine.write(`srv/${name}`, clientLoop(name, request));
    const unit = `[Service]\nExecStart=bash /srv/${name}\n[Install]\nWantedBy=multi-user.target\n`;
    machine.write(`etc/systemd/system/${name}.service`, unit);
    machine.sh(`systemctl enable --now ${name}`);
  }
}

export interface Period {
  readonly requests: number;
  readonly failed: readonly (readonly [client: string, lines: readonly string[]])[];
}

export class StoryTraffic {
  readonly #machines = new Set<PackagedHost>();
  readonly #counted = new Map<string, number>();

  watch(machine: PackagedHost): void {
    this.#machines.add(machine);
  }

  /** Returns the lines `ok|failed TIME OUTPUT` of a client, whose name is `CLIENT on MACHINE`. */
  log(client: string): readonly string[] {
    return this.#logs().get(client) ?? [];
  }

  /** Returns the outputs of a client's successful requests. */
  answers(client: string): string[] {
    return this.log(client).flatMap((line) => /^ok \S+ (.*)/.exec(line)?.[1] ?? []);
  }

  /** The keys of all acknowledged writes, also those of lost machines. */
  get writtenKeys(): string[] {
    const writers = [...this.#machines].map(({ host }) => `writes on ${host.name}`);
    return writers.flatMap((client) => this.answers(client));
  }

  /** Waits until each of these clients has had three more answers in a row, and returns the requests since the previous call. */
  async endPeriod(clients: readonly string[]): Promise<Period> {
    const before = this.#logs();
    for (const client of clients)
      await waitFor(
        `answers to ${client}`,
        () => {
          const latest = this.log(client).slice(before.get(client)?.length).slice(-3);
          if (latest.filter(isAnswered).length < 3) throw new Error(latest.join("\n"));
          return true;
        },
        answerMs,
      );
    let requests = 0;
    const failed: [string, string[]][] = [];
    for (const [client, all] of this.#logs()) {
      const lines = all.slice(this.#counted.get(client));
      this.#counted.set(client, all.length);
      requests += lines.length;
      if (!lines.every(isAnswered)) failed.push([client, lines.filter((line) => !isAnswered(line))]);
    }
    return { requests, failed };
  }

  #logs(): Map<string, string[]> {
    const logs = [...this.#machines].flatMap(({ root, host }) =>
      readdirSync(join(root, logFolder)).map((name): [string, string[]] => [
        `${name} on ${host.name}`,
        readFileSync(join(root, logFolder, name), "utf8")
          .split("\n")
          .slice(0, -1),
      ]),
    );
    return new Map(logs);
  }
}

function isAnswered(line: string): boolean {
  return line.startsWith("ok ");
}
