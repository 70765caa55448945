/** All deletions by age, as the elected server runs them, under clocks that are wrong. */
import { expect, onTestFinished, test } from "vitest";
import { CertificateIssuer } from "../../control/index.ts";
import { PoolAuthority } from "../../ipam/index.ts";
import { AclWriter, Registry, RegistryWriter } from "../../registry/index.ts";
import { MemoryStore } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import type { Log } from "../process/log.ts";
import { runSingletons } from "./singletons.ts";

const minuteMs = 60_000;
const lifetimeMs = 20 * minuteMs;
const yearsMs = 730 * 24 * 60 * minuteMs;
const all = ["ACL token", "join token", "ephemeral token", "version"];

async function fabric() {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  onTestFinished(() => registry.close());
  const issuer = new CertificateIssuer({ store, clock });
  const errors: unknown[] = [];
  const log = { info() {}, warn() {}, error: (fields: unknown) => errors.push(fields) } as unknown as Log;
  return {
    clock,
    async create() {
      const grants = { policies: [], roles: [], serviceIdentities: [], nodeIdentities: [], templates: [] };
      const spec = { ...grants, description: "", local: false, ttlMs: lifetimeMs };
      await new AclWriter({ store, registry, clock }).createToken(spec);
      for (const ephemeral of [false, true]) await issuer.createToken({ ephemeral, ttlMs: lifetimeMs });
      const writer = new RegistryWriter({ store, registry, clock });
      await writer.putHistoryRule({ prefix: "h/", versions: 16, ageMs: lifetimeMs });
      for (const value of ["1", "2"]) await writer.kvPut("h/a", Buffer.from(value));
    },
    async serve(ms: number) {
      const pools = new PoolAuthority(store, clock);
      const singletons = runSingletons({ store, shared: false, registry, pools, name: "s1", clock, log });
      await clock.advance(ms);
      await singletons.close();
      expect(errors).toEqual([]);
    },
    async stored() {
      const has = async (prefix: string) => (await store.range(prefix)).items.length > 0;
      const present = [
        registry.acl.tokens.list().some(({ expiresAtMs }) => expiresAtMs !== undefined),
        await has("trust/tokens/"),
        await has("trust/ephemeral-tokens/"),
        registry.history.versions("h/a").length > 1,
      ];
      return all.filter((_, at) => present[at]);
    },
    usable: async () => (await issuer.tokens.list()).length,
  };
}

test("a clock that is two years ahead deletes nothing, and the tokens work again after its correction", async () => {
  const { clock, create, serve, stored, usable } = await fabric();
  await create();
  clock.jumpWall(yearsMs);
  await serve(lifetimeMs / 2);
  expect([await stored(), await usable()]).toEqual([all, 0]);
  clock.jumpWall(-yearsMs);
  await serve(minuteMs);
  expect([await stored(), await usable()]).toEqual([all, 2]);
});

test("records from a clock that was behind stay for their lifetime after its correction", async () => {
  const { clock, create, serve, stored } = await fabric();
  clock.jumpWall(-yearsMs);
  await create();
  clock.jumpWall(yearsMs);
  await serve(lifetimeMs - minuteMs);
  expect(await stored()).toEqual(all);
  await serve(65 * minuteMs);
  expect(await stored()).toEqual([]);
});

test("the running time alone deletes nothing that the wall clock calls valid", async () => {
  const { clock, create, serve, stored } = await fabric();
  await create();
  clock.jumpWall(-yearsMs);
  await serve(65 * minuteMs);
  expect(await stored()).toEqual(all);
});

test("a server that restarts every two minutes deletes expired tokens and versions in the end", async () => {
  const { create, serve, stored } = await fabric();
  await create();
  for (let starts = 0; starts < 14; starts++) await serve(2 * minuteMs + 1000);
  expect(await stored()).toEqual([]);
});
