import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { FabricError } from "../../../base/errors/index.ts";
import type { ServerWelcome } from "../../../control/index.ts";
import { learningLimits } from "../../process/limits.ts";
import { KnownServers } from "./known-servers.ts";
import { type SavedServers, ServersFile, serversPath } from "./servers-file.ts";

const [s1, s2, s3] = ["192.0.2.1:8502", "192.0.2.2:8502", "[2001:db8::3]:8502"] as const;
const balancer = "servers.example.org:8502";

function agent(configured: readonly string[], random = () => 0) {
  const node = { fabric: "f1" };
  const known = new KnownServers({ configured, fabric: () => node.fabric, random });
  const connect = (address: string, storeId = "store1") => {
    known.follow({ kind: "disconnected", address, error: new FabricError("CONTROL_TIMEOUT", "lost") });
    known.follow({ kind: "connected", address, welcome: { storeId } as ServerWelcome });
  };
  /** Connects to `address`, where the server `self` lists `addresses`. */
  const join = (address: string, self: string, addresses: readonly string[], missing = "") => {
    connect(address);
    const servers = addresses.map((each) => ({
      address: each,
      isMissing: each === missing,
      isCrowded: false,
    }));
    known.learn(address, { self, servers });
  };
  const verifyAll = () => {
    for (const address of known.unverified()) known.verified(address);
  };
  return { node, known, connect, join, verifyAll };
}

/** Returns an agent that has learned and verified all three servers through `address`, which leads to s1. */
function learned(address: string = s1, random?: () => number) {
  const made = agent([address], random);
  made.join(address, s1, [s1, s2, s3]);
  made.verifyAll();
  return made;
}

describe("KnownServers", () => {
  test("uses a learned address once it is verified", () => {
    const { known, join } = agent([s1]);
    join(s1, s1, [s1, s2, s3]);
    expect([known.all(), known.unverified()]).toEqual([[s1], [s2, s3]]);
    known.verified(s3);
    expect([known.all(), known.others(s1), known.unverified()]).toEqual([[s1, s3], [s3], [s2]]);
  });

  test("drops a forgotten server unless it is configured, and keeps the last server that is left", () => {
    const { known, join } = learned();
    join(s2, s2, [s2]);
    expect(known.all()).toEqual([s1, s2]);
  });

  test("learns no second address of the only server", () => {
    const { known, join } = agent([balancer]);
    join(balancer, s1, [s1]);
    expect([known.all(), known.unverified(), known.saved()]).toEqual([[balancer], [], undefined]);
  });

  test("gives the agents of one server different next servers", () => {
    const next = (draws: number[]) => learned(s1, () => draws.shift() ?? 0).known.others(s1)[0];
    expect([next([0, 0.1, 0.9]), next([0, 0.9, 0.1])]).toEqual([s2, s3]);
  });

  test("puts missing servers last, and those that fail the node's probes", () => {
    const { known, join } = learned();
    known.setFailing([s2]);
    expect(known.others(s1)).toEqual([s3, s2]);
    known.setFailing([]);
    join(s1, s1, [s1, s2, s3], s2);
    expect(known.startingAt(s1)).toEqual([s1, s3, s2]);
  });

  test("keeps running servers when there are too many", () => {
    const { known, join } = agent([s1]);
    const many = Array.from({ length: learningLimits.learnedServersMax }, (_, at) => `s${at}:8502`);
    join(s1, s1, [s2, ...many], s2);
    expect(known.unverified()).toEqual(many);
  });

  test("takes no other address of the current server for another server", () => {
    const { known, connect, join } = learned(balancer);
    expect(known.others(balancer)).toEqual([s2, s3]);
    join(s2, s2, [s1, s2, s3]);
    expect(known.others(s2)).toEqual([s1, s3]);
    connect(balancer);
    expect(known.others(balancer)).toEqual([]);
  });

  test("counts a configured address as another server if the advertised address of that server is out of reach", () => {
    const { known, join } = agent([balancer]);
    join(balancer, s1, [s1, s2]);
    known.verified(s2);
    join(s2, s2, [s1, s2]);
    expect(known.others(s2)).toEqual([balancer]);
  });

  test("keeps its list at a server that has not reported yet, unless that server has another store", () => {
    const { known, connect } = learned();
    connect(s1);
    expect(known.others(s1)).toEqual([s2, s3]);
    connect(s1, "store2");
    expect(known.all()).toEqual([s1]);
  });

  test("verifies the addresses again when the node has joined another fabric", () => {
    const { node, known } = learned();
    node.fabric = "f2";
    expect([known.all(), known.unverified()]).toEqual([[s1], [s2, s3]]);
  });

  test.each([
    { configured: s1, fabric: "f1", all: [s1, s2, s3] },
    { configured: s2, fabric: "f1", all: [s2, s3, s1] },
    { configured: balancer, fabric: "f1", all: [balancer] },
    { configured: s1, fabric: "f2", all: [s1] },
  ])("restores $all with --server $configured in fabric $fabric", ({ configured, fabric, all }) => {
    const before = learned();
    const { node, known } = agent([configured]);
    node.fabric = fabric;
    known.restore(before.known.saved() as SavedServers);
    expect(known.all().toSorted()).toEqual(all.toSorted());
  });
});

describe("KnownServers at several sites", () => {
  /** The servers a and b have the same private address. */
  const a = { address: "172.31.0.10:8502", publicAddress: "203.0.113.10:8502", name: "a" };
  const b = { ...a, publicAddress: "203.0.113.74:8502", name: "b" };
  const c = { address: "172.31.0.11:8502", publicAddress: "203.0.113.75:8502", otherAddresses: [s3] };

  function joinedAt(address: string, self: typeof a) {
    const made = agent([address]);
    made.connect(address);
    const servers = [a, b, c].map((place) => ({ ...place, isMissing: false, isCrowded: false }));
    made.known.learn(address, { self: self.address, publicSelf: self.publicAddress, servers });
    return made.known;
  }

  test("uses one address per server, and keeps it across a restart", () => {
    const known = joinedAt(a.publicAddress, a);
    expect(known.unverified()).toEqual([b.publicAddress, c.publicAddress]);
    known.verified(b.publicAddress, b.address);
    known.verified(c.publicAddress);
    const restarted = agent([a.publicAddress]).known;
    restarted.restore(known.saved() as SavedServers);
    for (const each of [known, restarted])
      expect(each.others(a.publicAddress)).toEqual([b.address, c.publicAddress]);
  });

  test("keeps the address of the other family across a restart", () => {
    const known = joinedAt(a.publicAddress, a);
    known.verified(c.publicAddress, s3);
    const restarted = agent([a.publicAddress]).known;
    restarted.restore(known.saved() as SavedServers);
    expect(restarted.others(a.publicAddress)).toEqual([s3]);
  });

  test("takes a shared private address for the server that has answered there", () => {
    expect(joinedAt(b.address, b).unverified()).toEqual([a.publicAddress, c.publicAddress]);
  });

  test("verifies a server again when its address fails", () => {
    const known = joinedAt(a.publicAddress, a);
    known.verified(c.publicAddress, c.address);
    known.setFailing([c.address]);
    expect([known.all(), known.toVerify()]).toEqual([
      [a.publicAddress, c.address],
      [b.publicAddress, c.publicAddress],
    ]);
    known.verified(c.publicAddress);
    expect([known.all(), known.toVerify()]).toEqual([[a.publicAddress, c.publicAddress], [b.publicAddress]]);
  });
});

describe("ServersFile", () => {
  function directory(): string {
    const path = mkdtempSync(join(tmpdir(), "heddle-"));
    onTestFinished(() => rmSync(path, { recursive: true }));
    return path;
  }
  const saved = learned().known.saved();

  test("returns what was saved, and leaves no file for an empty list", () => {
    const dataDir = directory();
    const warn = vi.fn();
    new ServersFile(dataDir).save(saved);
    const file = new ServersFile(dataDir);
    expect(file.load({ warn })).toEqual(saved);
    file.save(undefined);
    expect([readdirSync(dataDir), file.load({ warn }), warn.mock.calls]).toEqual([[], undefined, []]);
  });

  const withAddress = (address: string) =>
    JSON.stringify({ ...saved, servers: [{ address, isVerified: true }] });

  test.each(["{", "null", "\0\0", withAddress("unix:/run/other.sock"), withAddress("s2:70000")])(
    "ignores and replaces the content %j",
    (text) => {
      const dataDir = directory();
      const warn = vi.fn();
      writeFileSync(serversPath(dataDir), text);
      const file = new ServersFile(dataDir);
      expect(file.load({ warn })).toBeUndefined();
      file.save(saved);
      expect(file.load({ warn })).toEqual(saved);
      expect(warn).toHaveBeenCalledOnce();
    },
  );

  test("reports a file that cannot be written, and writes it at the next attempt", () => {
    const dataDir = directory();
    const file = new ServersFile(dataDir);
    mkdirSync(serversPath(dataDir));
    expect(file.load({ warn: vi.fn() })).toBeUndefined();
    expect(() => file.save(saved)).toThrow(expect.objectContaining({ code: "FILES_WRITE_FAILED" }));
    rmSync(serversPath(dataDir), { recursive: true });
    file.save(saved);
    expect(file.load({ warn: vi.fn() })).toEqual(saved);
  });
});
