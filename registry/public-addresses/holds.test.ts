import { expect, onTestFinished, test } from "vitest";
import { parseIp, parseIpRange } from "../../base/addr/index.ts";
import { tenantsPrefix } from "../../base/tenancy/index.ts";
import { MemoryStore, putRecord } from "../../store/index.ts";
import { ManualClock } from "../../test/fakes/manual-clock.ts";
import { runFor } from "../../test/fakes/running-time.ts";
import { publicAddressPrefix } from "../keys.ts";
import { Registry } from "../registry.ts";
import { PublicAddressBook } from "./address-book.ts";
import { publicAddressHoldMs } from "./holds.ts";

const first = "192.0.2.1";
const reserved = /192\.0\.2\.\d+ is reserved for its previous owner.*heddle service release-address/;

async function fabric(range = first) {
  const clock = new ManualClock();
  const store = new MemoryStore({ clock });
  const registry = await Registry.open({ store, clock, datacenter: "dc1" });
  onTestFinished(() => registry.close());
  const book = new PublicAddressBook({ store, registry, clock });
  const addTenant = async (name: string, createdAtMs = 1) => {
    const record = { name, createdAtMs, quotas: { publicAddresses: 0 } };
    await registry.applied(
      (await store.txn({ success: [putRecord(tenantsPrefix + name, record)] })).revision,
    );
  };
  for (const name of ["shop", "lab"]) await addTenant(name);
  await book.setRanges([parseIpRange(range)]);
  const claim = (service: string, ...wished: string[]) =>
    book.claim(`service/${service}`, { families: [4], wished: wished.map((ip) => parseIp(ip)) });
  const useOnce = (service: string, ...wished: string[]) =>
    claim(service, ...wished).then(() => book.release(`service/${service}`));
  return { clock, store, registry, book, addTenant, claim, useOnce };
}

test.each([
  ["shop-web", "lab-web"],
  ["shop-web", "web"],
  ["web", "lab-web"],
])("the address of %s does not pass to %s at once, not even by a wish", async (previous, next) => {
  const { claim, useOnce } = await fabric();
  await useOnce(previous);
  await expect(claim(next)).rejects.toThrow(reserved);
  await expect(claim(next, first)).rejects.toThrow(reserved);
  expect(await claim(`${previous}2`)).toEqual([first]);
});

test("a successor does not get the address of its predecessor's service of the same name", async () => {
  const { claim, useOnce, addTenant } = await fabric();
  await useOnce("shop-web");
  await addTenant("shop", 2);
  await expect(claim("shop-web")).rejects.toThrow(reserved);
});

test("the holding time of a public address ends only when the wall clock and the running time agree", async () => {
  const { clock, store, claim, useOnce } = await fabric();
  await useOnce("shop-web");
  clock.jumpWall(publicAddressHoldMs);
  await expect(claim("lab-web")).rejects.toThrow(reserved);
  await runFor(store, publicAddressHoldMs);
  expect(await claim("lab-web")).toEqual([first]);
});

test("an address that release 0.9.0 has released stays with the tenant of its service", async () => {
  const { clock, store, registry, claim } = await fabric();
  const record = { owner: "service/shop-web", releasedAtMs: clock.wallMs() };
  await registry.applied(
    (await store.txn({ success: [putRecord(publicAddressPrefix + first, record)] })).revision,
  );
  await expect(claim("web")).rejects.toThrow(reserved);
  expect(await claim("shop-api")).toEqual([first]);
});

test("the operator can end a holding time, but not take an address that is in use", async () => {
  const { book, claim } = await fabric();
  await claim("shop-web");
  await expect(book.endHold(parseIp(first))).rejects.toThrow("shop-web uses it");
  await expect(claim("lab-web", first)).rejects.toThrow("belongs to another service");
  await book.release("service/shop-web");
  await book.endHold(parseIp(first));
  expect(await claim("lab-web")).toEqual([first]);
});

test("a tenant that uses each address once reserves only a few, also with a lower quota", async () => {
  const { clock, claim, useOnce } = await fabric(`${first}-192.0.2.5`);
  for (const n of [1, 2, 3, 4, 5]) {
    await useOnce(`lab-${n}`, `192.0.2.${n}`);
    await clock.advance(1);
  }
  expect(await claim("shop-web")).toEqual([first]);
  await expect(claim("shop-api")).rejects.toThrow(reserved);
});
