import { expect, test } from "vitest";
import { parseIp } from "../../base/addr/index.ts";
import type { PublishedPort } from "../../overlay/index.ts";
import type { ContainerFacts } from "../docker/registrar/facts.ts";
import type { Listener } from "./host-listeners.ts";
import { type PortFacts, portConflictRows } from "./port-conflicts.ts";

const port: PublishedPort = { protocol: "tcp", hostPort: 53, ip: parseIp("10.50.0.2"), port: 53 };
const nginx: Listener = { protocol: "tcp", ip: parseIp("0.0.0.0"), port: 53, program: "nginx" };
const none = { ofDocker: [], ofOthers: [], endpoints: [], containers: [], listeners: [] };

function summaries(facts: Partial<PortFacts>): readonly string[] {
  return portConflictRows({ ...none, ...facts }).flatMap(({ problems = [] }) =>
    problems.map((each) => each.summary),
  );
}

function bridged(more: object = {}): ContainerFacts {
  const published = [{ number: 80, protocol: "tcp", hostAddress: "", hostPort: 53 }];
  return { name: "second", attachments: [], published, ...more } as unknown as ContainerFacts;
}

test("a container on Docker's bridge is named instead of its proxy, beside a port of any runtime", () => {
  const rivals = { containers: [bridged()], listeners: [{ ...nginx, program: "docker-proxy" }] };
  for (const ports of [{ ofDocker: [port] }, { ofOthers: [port] }])
    expect(summaries({ ...rivals, ...ports })).toEqual([
      "container 10.50.0.2 and container second both have the host's port 53/tcp, and only one gets its connections",
    ]);
});

test.each([
  ["is the same container", { attachments: [{ addresses: [port.ip] }] }],
  ["has the port only in the other family", { portSettings: [{ port: "80/tcp", hostIp: "::" }] }],
])("a container on Docker's bridge is no rival if it %s", (_, more) => {
  expect(summaries({ ofDocker: [port], containers: [bridged(more)] })).toEqual([]);
});

test.each<[string, Partial<Listener>, boolean, boolean]>([
  ["on all addresses", {}, true, true],
  ["on one address", { ip: parseIp("127.0.0.53") }, true, true],
  ["of another protocol", { protocol: "udp" }, false, false],
  ["of the other family", { ip: parseIp("::") }, false, false],
  ["of the agent's name server", { ip: parseIp("169.254.1.1") }, false, false],
  ["with which podman reserves a port", { program: "conmon" }, true, false],
  ["of an unknown program", { program: undefined }, true, false],
])("a socket %s conflicts with ports of Docker and of CNI: %j, %s, %s", (_, more, withDocker, withCni) => {
  const listeners = [{ ...nginx, ...more }];
  const found = [{ ofDocker: [port] }, { ofOthers: [port] }].map((ports) =>
    summaries({ listeners, ...ports }),
  );
  expect(found.map(({ length }) => length > 0)).toEqual([withDocker, withCni]);
});
