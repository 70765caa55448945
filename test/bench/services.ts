/**
 * The time from the call that changes an instance's health on one node until packets to the service address follow it on
 * another. A container sends UDP from one port, so the time includes the removal of its stale flow, and up to 10 ms until
 * its next packet. The kernel balances other services meanwhile.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ApiClient } from "../../api/index.ts";
import { waitFor } from "../lab/command.ts";
import { TestCluster } from "../lab/test-cluster.ts";
import { type BenchResult, benchRow, machine } from "./result.ts";

const who = [process.execPath, join(import.meta.dirname, "../lab/who.ts")];
const budgetMs = 50;
const serviceCount = 200;
const rounds = 21;
const port = 8080;
const pauseMs = 150;
/** The client's answer after each change. */
const answers = { fail: "ECONNREFUSED", pass: "web" } as const;

export async function measureServices(): Promise<BenchResult> {
  const cluster = await TestCluster.open({ hosts: { h1: 1, h2: 2 } });
  try {
    const h1 = cluster.host("h1");
    const h2 = cluster.host("h2");
    // The client sees a refusal by ICMP, which Linux would send only once a second.
    h1.run(["sysctl", "-qw", "net.ipv4.icmp_ratemask=0"]);
    const client = await cluster.attach(h1);
    const instance = await cluster.attach(h2);
    instance.container.start([...who, "serve", answers.pass, `${port}`]);
    const api = new ApiClient({ kind: "unix", path: join(h2.runDir, "api.sock") });
    const names = Array.from({ length: serviceCount }, (_, i) => `web${i}`);
    for (const name of names) {
      const service = {
        Name: name,
        Address: instance.ipv4,
        Port: port,
        Meta: { "heddle-virtual": "true" },
        Check: { CheckID: name, TTL: "24h", Status: "passing" },
      };
      await api.send("PUT", "/v1/agent/service/register", JSON.stringify(service));
    }
    const tookMs = { fail: [] as number[], pass: [] as number[] };
    // One service per round, because an instance that flaps is suppressed.
    for (const name of names.slice(-rounds)) {
      const address = await waitFor(
        "the service address",
        () => cluster.dig(h1, `${name}.virtual.consul`)[0],
      );
      const stream = client.container.start([...who, "udp", address, `${port}`]);
      await waitFor("a first answer", () => answeredAtMs(stream.stdout, answers.pass, 0));
      for (const change of ["fail", "pass"] as const) {
        const startMs = Date.now();
        await api.send("PUT", `/v1/agent/check/${change}/${name}`);
        await sleep(pauseMs);
        const endMs = await waitFor("the change", () =>
          answeredAtMs(stream.stdout, answers[change], startMs),
        );
        tookMs[change].push(endMs - startMs);
      }
      await stream.killHard();
    }
    const rows = [
      benchRow({ metric: "critical_to_packets_ms", heddle: tookMs.fail, peers: {}, budget: budgetMs }),
      benchRow({ metric: "passing_to_packets_ms", heddle: tookMs.pass, peers: {}, budget: budgetMs }),
    ];
    return { bench: "services", machine: machine(), rows };
  } finally {
    await cluster.dispose();
  }
}

function answeredAtMs(output: string, answer: string, sinceMs: number): number | undefined {
  const lines = output.split("\n").map((line) => line.split(" "));
  const found = lines.find(([atMs, text]) => text === answer && Number(atMs) >= sinceMs);
  return found && Number(found[0]);
}
