/** When a node keeps its identity, when it becomes a new node, and when it refuses to start. */
import { cpSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { parseCidr } from "../../../base/addr/index.ts";
import { systemClock } from "../../../base/clock/index.ts";
import { storeLeaseJournal } from "../../../ipam/index.ts";
import { applyAll } from "../../../kernel/index.ts";
import { hostInterfaceName } from "../../../overlay/index.ts";
import { MemoryStore, type Store } from "../../../store/index.ts";
import { MemoryKernel } from "../../../test/fakes/kernel/memory-kernel.ts";
import { suiteDirectory } from "../../../test/fixtures/directory.ts";
import { isCopied, type Machine } from "../../process/machine.ts";
import { leasesPrefix, nodeOfLease } from "./agent-journal.ts";
import { type IdentityOptions, nodeIdentity, renewVtepMac } from "./node-identity.ts";

const root = suiteDirectory();

const log = { info: vi.fn(), warn: vi.fn() };
const metal: Machine = { installation: "a", hardware: "1" };
const other: Machine = { installation: "b", hardware: "2" };

/** A machine with a data directory, with or without a previous node. */
class Host {
  dataDir = mkdtempSync(join(root, "data-"));
  journal: Store = new MemoryStore({ clock: systemClock });
  kernel = new MemoryKernel();
  name = "web1";
  machine: Machine = metal as Machine;

  start(options: Partial<IdentityOptions> = {}) {
    const { dataDir, journal, kernel, name, machine } = this;
    return nodeIdentity({ dataDir, journal, kernel, log, host: { name, machine }, ...options });
  }

  /** Gives the node a block. */
  async hold(node: string): Promise<void> {
    const cidr = parseCidr("10.1.0.0/26");
    const claim = {
      node,
      network: "default",
      networkCreatedAtMs: 1,
      pool: parseCidr("10.1.0.0/16"),
      cidr,
      epoch: 1,
      serial: 1,
      reserved: [],
    };
    await storeLeaseJournal(this.journal, leasesPrefix).commit([
      { op: "put", record: { kind: "block", claim, releasing: false } },
    ]);
  }

  attachContainer(): Promise<void> {
    const name = hostInterfaceName("c1", "eth0");
    const link = { kind: "veth", name, alias: "heddle:c1/eth0", peer: { name: "c1" } } as const;
    return applyAll(this.kernel, [{ op: "link.create", link }]);
  }

  /** Returns another machine with the same image. */
  clone(name: string): Host {
    const clone = new Host();
    cpSync(this.dataDir, clone.dataDir, { recursive: true });
    return Object.assign(clone, { name, machine: other, journal: this.journal });
  }
}

describe("the identity of a node", () => {
  test("is created once, readable only by its owner, and kept", async () => {
    const host = new Host();
    const first = await host.start();
    expect(first.name).toBe("web1");
    expect(await host.start()).toEqual(first);
    expect(statSync(join(host.dataDir, "node.json")).mode & 0o777).toBe(0o600);
    expect((await new Host().start()).id).not.toBe(first.id);
  });

  test("does not change with the host name", async () => {
    const host = new Host();
    const first = await host.start();
    host.name = "web2";
    expect(await host.start()).toEqual(first);
    expect(log.info.mock.lastCall?.[1]).toContain("unless --node sets another");
  });

  test("is read from an earlier release's data: its id, and the name that its blocks have", async () => {
    const host = new Host();
    const first = await host.start();
    writeFileSync(join(host.dataDir, "node.json"), JSON.stringify({ id: first.id, vtepMac: first.vtepMac }));
    rmSync(join(host.dataDir, "identity"), { recursive: true });
    await host.hold("web1");
    host.name = "web2";
    expect(await host.start()).toEqual(first);
  });

  test("cannot be renamed while containers are attached, and nothing is changed", async () => {
    const host = new Host();
    const first = await host.start();
    await host.hold("web1");
    await host.attachContainer();
    await expect(host.start({ node: "web2" })).rejects.toMatchObject({
      code: "DAEMON_NODE_RENAMED",
      message: expect.stringContaining("start it with --node web1, or stop the containers first"),
    });
    expect(await nodeOfLease(host.journal)).toBe("web1");
    expect(await host.start()).toEqual(first);
  });

  test("is new under another name, without the previous addresses", async () => {
    const host = new Host();
    const first = await host.start();
    await host.hold("web1");
    const second = await host.start({ node: "web2" });
    expect([second.name, second.id === first.id, second.vtepMac === first.vtepMac]).toEqual([
      "web2",
      false,
      false,
    ]);
    expect(await nodeOfLease(host.journal)).toBeUndefined();
    expect(await host.start()).toEqual(second);
  });

  test("is new on a cloned machine, without the addresses of the original", async () => {
    const original = new Host();
    const first = await original.start();
    await original.hold("web1");
    const clone = original.clone("web2");
    const second = await clone.start();
    expect([second.name, second.id === first.id, second.vtepMac === first.vtepMac]).toEqual([
      "web2",
      false,
      false,
    ]);
    expect(await nodeOfLease(clone.journal)).toBeUndefined();
    expect(await clone.start()).toEqual(second);
  });

  test("stays on a machine that gets a new id at every boot", async () => {
    const host = new Host();
    host.machine = { ...metal, isTransient: true };
    const first = await host.start();
    host.machine = { ...metal, installation: "b", isTransient: true };
    expect(await host.start()).toEqual(first);
  });

  test("keeps its name, but not its addresses, when a cloud changes only the hardware id", async () => {
    const host = new Host();
    const first = await host.start();
    // The record of an earlier release lacks the adapters.
    const before = { ...metal, adapters: "52:54:00:00:00:01" };
    host.machine = before;
    expect(await host.start()).toEqual(first);
    await host.hold("web1");
    const after = { ...before, hardware: "2" };
    expect(isCopied(host.dataDir, after)).toBe(false);
    expect(isCopied(host.dataDir, { ...after, adapters: "52:54:00:00:00:02" })).toBe(true);
    expect(isCopied(host.dataDir, { ...after, installation: "b" })).toBe(true);

    Object.assign(host, { name: "renamed", machine: after });
    const second = await host.start();
    expect([second.name, second.id === first.id]).toEqual(["web1", false]);
    expect(await nodeOfLease(host.journal)).toBeUndefined();
    expect(await host.start()).toEqual(second);

    writeFileSync(join(host.dataDir, "store.sqlite"), "");
    expect(isCopied(host.dataDir, before)).toBe(true);
  });

  test("stays on a machine whose ids change while containers run", async () => {
    const host = new Host();
    const first = await host.start();
    await host.hold("web1");
    await host.attachContainer();
    host.machine = other as Machine;
    expect(await host.start()).toEqual(first);
    expect(await nodeOfLease(host.journal)).toBe("web1");
  });

  test.each(["node.json", "identity"])("is new when %s was removed, as errors advise", async (name) => {
    const host = new Host();
    const first = await host.start();
    rmSync(join(host.dataDir, name), { recursive: true });
    const second = await host.start();
    expect([second.id === first.id, second.vtepMac === first.vtepMac]).toEqual([false, false]);
    expect(await host.start()).toEqual(second);
  });

  test("gets a new MAC on request, which is kept", async () => {
    const host = new Host();
    const first = await host.start();
    const second = renewVtepMac(host.dataDir, first);
    expect(second).toEqual({ ...first, vtepMac: expect.not.stringMatching(first.vtepMac) });
    expect(await host.start()).toEqual(second);
  });

  test.each([
    ["no content", ""],
    ["truncated content", '{"id":"a","vtep'],
    ["another type of value", '"text"'],
    ["no MAC address", '{"id":"a"}'],
    ["an invalid MAC address", '{"id":"a","vtepMac":"x"}'],
  ])("is not guessed from a file with %s", async (_what, text) => {
    const host = new Host();
    const path = join(host.dataDir, "node.json");
    writeFileSync(path, text);
    await expect(host.start()).rejects.toMatchObject({ code: "DAEMON_IDENTITY_DAMAGED", details: { path } });
  });

  test("is not created if it cannot be stored", async () => {
    const host = new Host();
    mkdirSync(join(host.dataDir, `node.json.${process.pid}.tmp`), { recursive: true });
    await expect(host.start()).rejects.toMatchObject({ code: "FILES_WRITE_FAILED" });
  });
});

test("a node's name may have dots, but is no address and has no empty label", async () => {
  const host = new Host();
  expect((await host.start({ node: "Web1.example.org" })).name).toBe("web1.example.org");
  expect((await host.start()).name).toBe("web1.example.org");
  for (const node of ["192.0.2.1", "a..b", "web1.", `${"a".repeat(60)}.org`])
    await expect(host.start({ node })).rejects.toMatchObject({ code: "DAEMON_OPTION_INVALID" });
});
