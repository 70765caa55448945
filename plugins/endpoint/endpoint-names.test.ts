import { expect, test } from "vitest";
import { parseCidr, parseIp } from "../../base/addr/index.ts";
import type { AttachRequest } from "./endpoint.ts";
import { nameRecords } from "./endpoint-names.ts";

function namesOf(more: Partial<AttachRequest>): readonly string[] {
  const request: AttachRequest = {
    containerId: "0123456789ab".repeat(3),
    ifname: "eth0",
    network: "shop",
    origin: { plugin: "cni", name: "shop" },
    form: { kind: "addresses" },
    addresses: [],
    ...more,
  };
  const addresses = [{ ip: parseIp("10.1.0.5"), pool: parseCidr("10.1.0.0/16") }];
  return nameRecords("n1", { phase: "attached", request, addresses, createdAtMs: 0 }).map(({ name, tags }) =>
    [name.replace(".shop.docker", ""), ...tags].join(" "),
  );
}

test("a container of podman or nerdctl has its name, its short ID and its aliases", () => {
  expect(namesOf({ labels: { K8S_POD_NAME: "Web" }, aliases: ["web", "www"] })).toEqual([
    "web primary",
    "0123456789ab",
    "www",
  ]);
  expect(namesOf({ labels: { NERDCTL_CNI_DHCP_HOSTNAME: "db" } })).toEqual(["db primary", "0123456789ab"]);
});

test("a pod, an allocation of Nomad and a container without a name have no name", () => {
  expect(namesOf({ labels: { K8S_POD_NAME: "web", K8S_POD_NAMESPACE: "shop", K8S_POD_UID: "1" } })).toEqual(
    [],
  );
  expect(namesOf({ labels: { NOMAD_JOB_ID: "shop", NOMAD_GROUP_NAME: "web", K8S_POD_NAME: "db" } })).toEqual(
    [],
  );
  expect(namesOf({})).toEqual([]);
});

test("invalid aliases and those beyond the limit are left out", () => {
  expect(namesOf({ aliases: ["", "a b", "a/b", "ok"] })).toEqual(["ok"]);
  expect(namesOf({ aliases: Array.from({ length: 99 }, (_, n) => `a${n}`) })).toHaveLength(32);
});
