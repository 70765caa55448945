/**
 * The ACL token of this tab. It travels in a header only, never in an address or a cookie.
 *
 * A sign-out ends the token in every tab that has it. The browser lists the fingerprints of forgotten tokens for that,
 * because a tab that sleeps or has left the page would miss a message.
 */
import { computed, signal } from "@preact/signals";
import { readStored, writeStored } from "./storage.ts";

const forgottenMax = 32;

export const token = signal(
  readStored("sessionStorage", "token") ?? readStored("localStorage", "token") ?? "",
);

/** Tells tokens apart, and is too short to reveal one: 32 bits of FNV-1a. */
export const owner = computed(() => {
  const bytes = new TextEncoder().encode(token.value);
  return String(bytes.reduce((hash, byte) => Math.imul(hash ^ byte, 0x0100_0193), 0x811c_9dc5) >>> 0);
});

const forgotten = () => readStored("localStorage", "forgotten")?.split(" ") ?? [];

/** `isRemembered`: new tabs and later visits use it too. */
export function setToken(secret: string, isRemembered: boolean): void {
  writeStored("sessionStorage", "token", secret);
  writeStored("localStorage", "token", isRemembered ? secret : undefined);
  token.value = secret;
  listForgotten(forgotten().filter((each) => each !== owner.peek()));
}

export function forgetToken(): void {
  writeStored("localStorage", "token", undefined);
  listForgotten([...forgotten(), owner.peek()]);
  leave();
}

export function followSignOuts(): void {
  // Another tab may replace the remembered token.
  writeStored("sessionStorage", "token", token.peek() || undefined);
  const check = () => forgotten().includes(owner.peek()) && leave();
  addEventListener("storage", check);
  addEventListener("pageshow", check);
  check();
}

function leave(): void {
  writeStored("sessionStorage", "token", undefined);
  token.value = "";
}

function listForgotten(owners: readonly string[]): void {
  writeStored("localStorage", "forgotten", owners.slice(-forgottenMax).join(" ") || undefined);
}

/** Consul's header leaves `Authorization` to a proxy in front. */
export function tokenHeaders(secret = token.peek()): Record<string, string> {
  return secret === "" ? {} : { "X-Consul-Token": secret };
}
