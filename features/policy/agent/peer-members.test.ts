import { expect, test } from "vitest";
import { parseCidr } from "../../../base/addr/index.ts";
import type { ViewHandle } from "../../../control/index.ts";
import { emptyFabricView } from "../../../daemon/agent/dataplane/fabric-view.ts";
import { defineNetwork } from "../../../ipam/index.ts";
import { peerGroup } from "../../../policy/index.ts";
import { ManualClock } from "../../../test/fakes/manual-clock.ts";
import { PeerMembers } from "./peer-members.ts";

/** Containers with the label `app`, in networks with `stage=prod`. */
const group = peerGroup("shop", {
  kind: "endpoints",
  networks: [{ key: "stage", operator: "In", values: ["prod"] }],
  endpoints: [{ key: "app", operator: "Exists", values: [] }],
});

/** Members that nodes have registered: `n2 10.1.2.3`. */
function openMembers(...registered: readonly string[]) {
  const forgotten: string[] = [];
  const labels = { stage: "prod" };
  const items = new Map(
    registered.map((text) => {
      const [name, address, kind = "container"] = text.split(" ");
      return [text, { node: { name }, service: { address, kind } }];
    }),
  );
  const members = new PeerMembers({
    node: "n1",
    clock: new ManualClock(),
    client: {
      subscribe: (view) =>
        ({
          items,
          onChange: () => () => undefined,
          whenConfirmed: () => new Promise(() => undefined),
          forget: () => forgotten.push(view),
        }) as unknown as ViewHandle,
    },
    view: () => ({
      ...emptyFabricView,
      networks: new Map([
        ["web", defineNetwork({ name: "web", pools: [{ cidr: "10.1.0.0/16" }], labels }, 0)],
      ]),
      prefixes: new Map([["n2", [{ network: "web", cidr: parseCidr("10.1.2.0/24") }]]]),
    }),
    group: () => group,
    onChange: () => undefined,
  });
  return { members, forgotten, labels };
}

test("members are the addresses that other nodes have registered and hold", () => {
  const { members } = openMembers("n2 10.1.2.3", "n2 10.1.9.9", "n3 10.1.2.4", "n1 10.1.2.5", "n2 ");
  expect(members.of("0123")).toEqual(["10.1.2.3"]);
});

test("a service that a client registered through an earlier release is no member", () => {
  const { members } = openMembers("n2 10.1.2.3", "n2 10.1.2.4 ", "n2 10.1.2.5 connect-proxy");
  expect(members.of("0123")).toEqual(["10.1.2.3"]);
});

test("a member is dropped when its network loses the label, although its node still lists it", () => {
  const { members, labels } = openMembers("n2 10.1.2.3");
  expect(members.of("0123")).toEqual(["10.1.2.3"]);
  labels.stage = "dev";
  expect(members.of("0123")).toEqual([]);
});

test("a group that no policy needs any more is dropped", () => {
  const { members, forgotten } = openMembers();
  members.of("0123");
  members.next();
  members.of("4567");
  expect(forgotten).toEqual([]);
  members.next();
  expect(forgotten).toEqual(["service/0123.policy-peers"]);
});

test("a group that comes back before it was dropped is subscribed to again", () => {
  const { members, forgotten } = openMembers();
  members.of("0123");
  members.next();
  members.of("4567");
  members.prepare(new Set(["0123", "4567"]));
  expect(forgotten).toEqual(["service/0123.policy-peers"]);
});
