import { expect, test } from "vitest";
import type { ProcessStatus } from "../../../api/index.ts";
import type { FabricUse } from "../../../control/index.ts";
import { releaseComponent } from "../../process/release-component.ts";
import { assertMayRollBack, remainsFor, rollbackWarnings } from "./rollback.ts";

function statusWith(use: FabricUse): ProcessStatus[] {
  const process = { mode: "agent", version: "0.3.0", node: "h1", datacenter: "dc1", startedAtMs: 0 } as const;
  return [{ ...process, components: [releaseComponent(use, [])] }];
}

test("a rollback is refused only if the earlier release lacks a feature in use", () => {
  const status = statusWith({ hasServiceAddresses: true, networks: [{ backend: "bridge" }] });
  expect(() => assertMayRollBack("0.2.0", status)).not.toThrow();
  expect(() => assertMayRollBack("0.1.0", status)).toThrow("lacks service addresses, the backend bridge,");
  expect(() => assertMayRollBack("0.1.0", statusWith({ networks: [{ backend: "vxlan" }] }))).not.toThrow();
});

test("a rollback is refused while the features in use are unknown", () => {
  expect(() => assertMayRollBack("0.2.0", [])).toThrow("start it, or add --force");
});

test("a rollback is refused while the setting has a public address that the machine has left", () => {
  const at = (current: string, use: Parameters<typeof statusWith>[0] = {}) =>
    statusWith(use).map((status) => {
      const details = { declared: "192.0.2.1", current, observed: "192.0.2.9" };
      const row = { name: "own address", state: "ok", summary: "", details } as const;
      return { ...status, components: [...status.components, row] };
    });
  expect(() => assertMayRollBack("0.8.0", at("192.0.2.9"))).toThrow("set `public-address` to 192.0.2.9");
  expect(() => assertMayRollBack("0.8.0", at("192.0.2.1"))).not.toThrow();
  expect(() =>
    assertMayRollBack(
      "0.8.0",
      at("192.0.2.9", { networks: [{ name: "shop", backend: "vxlan", docker: true }] }),
    ),
  ).toThrow(
    "first set `public-address` to 192.0.2.9, and restart Heddle; then run `heddle network update shop --no-docker`",
  );
});

test("a refused rollback names the policies that use the feature", () => {
  const plain = { network: "shop", name: "db", endpoints: [] };
  const status = statusWith({ policies: [plain, { ...plain, name: "web", isAudit: true }] });
  expect(() => assertMayRollBack("0.4.0", status)).toThrow("policies in audit mode (shop/web),");
});

test("a refusal names the steps of all processes once, and a removal after the changes of the same network", () => {
  const networks = [
    { name: "common", policy: "shared", deny: ["192.168.0.0/16"] },
    { name: "physics", docker: true, labels: { "heddle.io/tenant": "physics" } },
  ] as const;
  const statuses = [...statusWith({ networks }), ...statusWith({ networks, hasEphemeralTokens: true })];
  const steps = [
    "`heddle network update common --remove-deny 192.168.0.0/16`",
    "`heddle token rm ID` for each ephemeral token",
    "`heddle network rm common` once its containers are gone",
    "`heddle tenant rm physics`",
  ];
  expect(() => assertMayRollBack("0.7.0", statuses)).toThrow(
    `first run ${steps.join(", ")} (on a server's host, unless another place is named); or add --force`,
  );
});

test("a policy of Kubernetes is deleted in its cluster", () => {
  const status = statusWith({ policies: [{ network: "prod:shop", name: "db", endpoints: [] }] });
  expect(() => assertMayRollBack("0.3.0", status)).toThrow(
    "`kubectl delete networkpolicy -n shop db` in cluster prod",
  );
});

test("a rollback to a release without networks for Swarm waits while Docker has their plugin", () => {
  const withRow = (details: Readonly<Record<string, string>>) =>
    statusWith({}).map((status) => ({
      ...status,
      components: [{ name: "docker networks", state: "ok", summary: "", details } as const],
    }));
  expect(remainsFor("0.9.0", withRow({ swarmPlugin: "heddle-swarm:latest" }))?.refusal.message).toContain(
    "still has their plugin",
  );
  expect(remainsFor("0.9.0", withRow({}))).toBeUndefined();
});

test("the tokens of a team cause a warning, and do not refuse a rollback", () => {
  const statuses = statusWith({ hasTenants: true, hasTeamTokens: true });
  expect(() => assertMayRollBack("0.9.0", statuses)).not.toThrow();
  expect(rollbackWarnings("0.9.0", statuses)).toEqual([expect.stringContaining("0.9.0 grants nothing")]);
  expect(rollbackWarnings("0.9.0", statusWith({ hasTenants: true }))).toEqual([]);
});
