import { expect, test } from "vitest";
import { type DockerFacts, planDockerDns } from "./docker-dns.ts";
import { flagWords } from "./docker-engine.ts";

const idle = { unit: "docker.service", containers: 0, usesHeddle: false };
const dns = { kind: "write", path: "daemon.json", before: [], after: ["169.254.1.1"] } as const;
const fresh: DockerFacts = { plugin: [{ kind: "write", path: "heddle.spec" }], dns, engine: idle };
const written: DockerFacts = {
  plugin: [{ kind: "keep", path: "heddle.spec" }],
  dns: { ...dns, kind: "keep" },
  engine: idle,
};
const files = ["docker-plugin", "docker-dns"];

test.each<[string, DockerFacts, readonly string[], string?]>([
  ["an idle engine restarts", fresh, [...files, "docker-restart"]],
  ["an engine that is installed later finds the files", { ...fresh, engine: undefined }, files],
  [
    "a container prevents the restart",
    { ...fresh, engine: { ...idle, containers: 1 } },
    files,
    "runs 1 container",
  ],
  [
    "a silent engine may have containers",
    { ...fresh, engine: { ...idle, containers: undefined } },
    files,
    "`systemctl restart docker.service`",
  ],
  [
    "an engine outside of systemd is left alone",
    { ...fresh, engine: { ...idle, unit: undefined } },
    files,
    "Restart Docker yourself",
  ],
  ["a killed run continues with the restart", written, ["docker-restart"]],
  ["a repeated run changes nothing", { ...written, engine: { ...idle, usesHeddle: true } }, []],
  [
    "a flag that names Heddle is enough",
    { ...written, dns: undefined, engine: { ...idle, usesHeddle: true } },
    [],
  ],
])("%s", (_, facts, kinds, step?) => {
  const { changes, leftStep } = planDockerDns(facts);
  expect(changes.map(({ kind }) => kind)).toEqual(kinds);
  expect(leftStep).toEqual(step && expect.stringContaining(step));
});

test("flagWords() finds the flags in a file of variables, but not those in its comments", () => {
  expect(flagWords('#DOCKER_OPTS="--dns 8.8.8.8"\n')).not.toContain("--dns");
  expect(flagWords('DOCKER_OPTS="--dns=192.0.2.53"')).toEqual(["DOCKER_OPTS", "--dns", "192.0.2.53", ""]);
});
