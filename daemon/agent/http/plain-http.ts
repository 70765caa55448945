/**
 * `--plain-http`: the API without TLS for containers and other machines, like Consul's `client_addr`. Loaded only with that option.
 *
 * Always holds: a client beyond loopback is served only while the fabric's ACLs deny by default, and has the agent's own token only
 * with `--plain-http-agent-token`. This is decided for each request, because the servers can change their policy while this agent runs.
 */
import { unescape as percentDecode } from "node:querystring";
import {
  type ApiHandler,
  type ComponentStatus,
  pathOf,
  plainText,
  type RightsSource,
  statusRow,
} from "../../../api/index.ts";
import { type Clock, Runner, waitInBackground } from "../../../base/clock/index.ts";
import { FabricError, isFabricError, messageOf } from "../../../base/errors/index.ts";
import { type Problem, plainHttpFix } from "../../../base/problems/index.ts";
import { anonymousSecret } from "../../../registry/index.ts";
import { type HostPort, printHostPort } from "../../process/host-port.ts";
import type { FurtherListener } from "../../process/http/listen-http.ts";
import type { Listener } from "../../process/http/shared-ports.ts";
import { isLocal, withoutDefaultToken } from "./default-token.ts";

const retryMs = 2000;
/** An agent may have to ask its server for the policy. */
const statusWaitMs = 1000;

export class PlainHttp implements FurtherListener {
  readonly addresses: readonly HostPort[];
  readonly #rightsOf: RightsSource;
  readonly #clock: Clock;
  readonly #sharesToken: boolean;
  readonly #failures = new Map<HostPort, unknown>();

  /** @param server the server of this process, whose policy is known already. @throws DAEMON_INSECURE */
  constructor(
    addresses: readonly HostPort[],
    rightsOf: RightsSource,
    clock: Clock,
    server?: { readonly acl?: { readonly defaultPolicy: string } },
    sharesToken = false,
  ) {
    this.#sharesToken = sharesToken;
    this.addresses = addresses;
    this.#rightsOf = rightsOf;
    this.#clock = clock;
    if (server && server.acl?.defaultPolicy !== "deny")
      throw new FabricError(
        "DAEMON_INSECURE",
        `listen on --plain-http ${addresses.map(printHostPort).join(" ")}: without ACLs that deny, every client has full access`,
        { fix: "add --acl deny, or remove that option" },
      );
  }

  guard(local: ApiHandler, remote: ApiHandler): ApiHandler {
    return async (request) => {
      if (isLocal(request)) return local(request);
      if (isBootstrap(request.target))
        return plainText(403, "Permission denied: run `heddle acl bootstrap` on a server's host");
      try {
        if (!(await this.#denies()))
          return plainText(403, `Permission denied: this address needs ACLs that deny; ${plainHttpFix}`);
      } catch (error) {
        if (!isFabricError(error)) throw error;
        return plainText(500, `No cluster leader: ${error.message}`);
      }
      return remote(this.#sharesToken ? request : withoutDefaultToken(request));
    };
  }

  /** The address may appear later, as those of `docker0` and of the containers' gateway do, and the node must not wait for it. */
  async keepOpening(address: HostPort, open: () => Promise<Listener>): Promise<Listener> {
    let listener: Listener | undefined;
    const runner = new Runner({
      action: "listen for plain HTTP",
      clock: this.#clock,
      retryMs,
      hasOwnStatus: true,
      pass: async () => {
        listener = await open();
        this.#failures.delete(address);
      },
      onFailure: (error) => {
        this.#failures.set(address, error);
      },
    });
    runner.request();
    await runner.settled();
    return {
      async close() {
        await runner.close();
        await listener?.close();
      },
    };
  }

  async status(): Promise<ComponentStatus> {
    const asking = this.#denies().catch(() => undefined);
    const problems: Problem[] = [];
    const code = "configuration-ignored";
    if ((await waitInBackground(this.#clock, statusWaitMs, asking)) === false)
      problems.push({ code, facts: { kind: "plainHttpRefused" } });
    for (const failure of this.#failures.values()) {
      const error = messageOf(failure instanceof Error ? failure.cause : failure);
      problems.push({ code, facts: { kind: "plainHttpClosed", error } });
    }
    return statusRow("plain http", problems, { lead: this.addresses.map(printHostPort).join(", ") });
  }

  /** Asks for the anonymous token, because an unknown token and a tenant's are denied under every policy. */
  async #denies(): Promise<boolean> {
    return (await this.#rightsOf(anonymousSecret)).spec.defaultAccess === "deny";
  }
}

/** A server of the previous release gives the first token to any client. The router accepts several spellings of its path. */
function isBootstrap(target: string): boolean {
  return !target.startsWith("/v1/kv/") && percentDecode(pathOf(target)).includes("/v1/acl/bootstrap");
}
