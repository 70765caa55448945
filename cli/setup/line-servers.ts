/**
 * Chooses the server through which `heddle join` works, among the addresses of its line.
 *
 * Always holds: the token's secret goes only to a server that the token has verified. A private address of another range is
 * tried only if the line has no public one of its family, because the gateway would pass the packets on to the Internet.
 */
import { type Ip, isLoopback, isPublicIp } from "../../base/addr/index.ts";
import { FabricError, isFabricError, messageOf } from "../../base/errors/index.ts";
import {
  ipOf,
  isForeignPrivate,
  isPassingRefusal,
  sharesFamily,
  type TrustedServer,
} from "../../control/index.ts";
import type { Addresses } from "./join-word.ts";

export interface LineAccess {
  /** Returns the addresses of this machine, which may arrive late at its boot. */
  ownAddresses(): Promise<readonly Ip[]>;
  /** As `firstTrustedServer`. */
  firstTrusted(
    servers: readonly string[],
    failed: (server: string, error: unknown) => void,
  ): Promise<TrustedServer | undefined>;
}

const unreachedFix =
  "check the address after the @, which `heddle init --advertise` or `--public-address` chooses, open that TCP port at the server's provider, and run `heddle doctor` on the server to find a firewall that blocks the port; at the server's own site, try its private address";

export class LineServers {
  readonly #addresses: Addresses;
  readonly #access: LineAccess;
  /** The order of the next search. */
  #order: readonly string[];

  /** The addresses of `preferred` are tried first. */
  constructor(addresses: Addresses, access: LineAccess, preferred: readonly string[] = []) {
    this.#addresses = addresses;
    this.#access = access;
    this.#order = addresses.toSorted((a, b) => Number(preferred.includes(b)) - Number(preferred.includes(a)));
  }

  /** @throws CONTROL_UNAVAILABLE while a server may yet answer, and otherwise the first refusal */
  find(): Promise<TrustedServer> {
    return this.through(async () => undefined);
  }

  /**
   * Takes a step at one server after the other, because a server that is cut off from the store answers but admits nobody.
   * @throws as `find`, and the errors of the step
   */
  async through(step: (server: string) => Promise<void>): Promise<TrustedServer> {
    const own = (await this.#access.ownAddresses()).filter((ip) => !isLoopback(ip));
    const failures = new Map<string, unknown>();
    let stepFailure: unknown;
    for (;;) {
      const untried = this.#routes(own).filter((each) => !failures.has(each));
      const found = await this.#access.firstTrusted(untried, (server, error) => failures.set(server, error));
      if (!found) throw stepFailure ?? failureOf(failures, own);
      const { server } = found;
      this.#order = [server, ...this.#order.filter((each) => each !== server)];
      try {
        await step(server);
        return found;
      } catch (error) {
        if (!isPassingRefusal(error) || error.code === "CONTROL_NODE_NAME_TAKEN") throw error;
        failures.set(server, error);
        stepFailure = error;
      }
    }
  }

  #routes(own: readonly Ip[]): readonly string[] {
    const outer = this.#addresses.flatMap((each) => ipOf(each) ?? []).filter(isPublicIp);
    const isForeign = (each: string) =>
      each !== this.#addresses[0] && isForeignPrivate(each, own) && sharesFamily(each, outer);
    return this.#order
      .filter((each) => !isForeign(each))
      .sort((a, b) => Number(sharesFamily(b, own)) - Number(sharesFamily(a, own)));
  }
}

function failureOf(failures: ReadonlyMap<string, unknown>, own: readonly Ip[]): unknown {
  const all = [...failures];
  // An address of a family that this machine lacks fails only for that reason.
  const telling = all.filter(([server, error]) => sharesFamily(server, own) || !isPassingRefusal(error));
  const errors = (telling.length > 0 ? telling : all).map(([, error]) => error);
  if (!errors.some(isPassingRefusal)) return errors[0];
  if (telling.length === 0 && own[0] !== undefined) return noCommonFamily(own[0], errors[0]);
  if (errors.length === 1 && !isFabricError(errors[0], "CONTROL_UNAVAILABLE")) return errors[0];
  // Sorted, so that equal attempts have equal messages.
  const causes = errors.map((error) => messageOf(error).split(";", 1)[0]).sort();
  return new FabricError("CONTROL_UNAVAILABLE", causes.join(", and "), {
    fix: unreachedFix,
    cause: errors[0],
  });
}

function noCommonFamily(own: Ip, cause: unknown): FabricError {
  const family = own.includes(":") ? "IPv6" : "IPv4";
  return new FabricError(
    "CONTROL_UNAVAILABLE",
    `reach a server: this machine has only ${family}, and the line has no such address`,
    {
      fix: `give each server an ${family} address, set \`grpc: "[::]:8502"\` without \`advertise\` there, and restart it; then follow the output of \`heddle token create\``,
      cause,
    },
  );
}
