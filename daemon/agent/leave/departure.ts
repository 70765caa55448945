/**
 * Takes this node out of the fabric, in an order that frees no address while it is in use:
 *
 * 1. All checks, while a refusal still changes nothing.
 * 2. The session ends, and the node drops its leases, its endpoints and its routes.
 * 3. A server frees the blocks, removes the node from the catalog, and voids its certificate.
 * 4. The node deletes that certificate, so that it can join with any token later. An ephemeral node keeps its file, which has its token.
 *
 * A repeated request continues after a failure. The agent stays without a session until it is stopped. If it joins
 * again, it has no addresses.
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { attachedContainers, type LeftNode } from "../../../api/index.ts";
import { FabricError, messageOf } from "../../../base/errors/index.ts";
import { count, shellWord } from "../../../base/text/index.ts";
import { type AgentTrust, type ControlClient, reportDeparture } from "../../../control/index.ts";
import type { Log } from "../../process/log.ts";
import type { KnownServers } from "../connection/known-servers.ts";
import type { ContainerNames } from "../containers/container-names.ts";
import type { Dataplane } from "../dataplane/dataplane.ts";

export interface DepartureOptions {
  readonly client: Pick<ControlClient, "node" | "state" | "close">;
  readonly servers: Pick<KnownServers, "startingAt">;
  readonly trust: AgentTrust | undefined;
  readonly identityDirectory: string;
  readonly dataplane: Pick<Dataplane, "ipam" | "endpoints" | "republish">;
  readonly names: Pick<ContainerNames, "leases">;
  /** Returns how to end the server of this process, if it has one. */
  readonly serverAdvice: () => string | undefined;
  readonly log: Log;
}

/** Maximum number of containers that a refusal names. */
const namesShownMax = 5;

export class Departure {
  readonly #options: DepartureOptions;
  #begun: { readonly epoch: number; readonly left: LeftNode } | undefined;
  #hasLeft = false;

  constructor(options: DepartureOptions) {
    this.#options = options;
  }

  get hasLeft(): boolean {
    return this.#hasLeft;
  }

  /** @throws DAEMON_LEAVE_REFUSED, DAEMON_LEAVE_FAILED */
  async leave({ force }: { readonly force: boolean }): Promise<LeftNode> {
    const { client, servers, trust, dataplane, log } = this.#options;
    this.#begun ??= this.#check(force);
    const { epoch, left } = this.#begun;
    if (this.#hasLeft) return left;
    try {
      // Queued without a wait after the check, so that no container gets an address in between. No store uses epoch 0.
      await Promise.all([dataplane.ipam.fence(0), client.close({ goodbye: true })]);
      const errors = await dataplane.endpoints.detachVoid();
      if (errors.length > 0) throw errors[0];
      // BIRD outlives the agent, and must not announce a block that another node gets.
      await dataplane.republish();
      await reportDeparture({
        node: left.node,
        epoch,
        servers: servers.startingAt(client.state.address),
        trust,
      });
    } catch (cause) {
      throw new FabricError(
        "DAEMON_LEAVE_FAILED",
        `leave the fabric: ${messageOf(cause)}; the node has stopped working and keeps its blocks: repeat the command`,
        { cause },
      );
    }
    this.#hasLeft = true;
    if (trust && !trust.isEphemeral && trust.cluster === undefined) {
      await trust.close();
      await rm(join(this.#options.identityDirectory, "identity.json"), { force: true });
    }
    log.info({ blocks: left.blocks.length, detached: left.detached.length }, "the node has left the fabric");
    return left;
  }

  #check(force: boolean) {
    const { client, dataplane, names, serverAdvice, trust } = this.#options;
    const node = client.node.name;
    const { connected, storeSilentMs, welcome } = client.state;
    const refused = (why: string) => new FabricError("DAEMON_LEAVE_REFUSED", `leave the fabric: ${why}`);
    // The name of an ephemeral node may belong to its successor.
    const instead = trust?.isEphemeral
      ? "switch the machine off, so that the fabric forgets it when its lease ends"
      : `run \`heddle down --purge\` here, then \`heddle node forget --force ${shellWord(node)}\` on another host`;
    const advice = serverAdvice();
    if (advice) throw refused(`this process is also a server; ${advice}`);
    if (!connected || !welcome || storeSilentMs !== undefined)
      throw refused(`no server with a working store is connected; try again later, or ${instead}`);
    const attached = attachedContainers(names.leases()).map(
      ({ container, addresses }) => container?.name ?? addresses.join(),
    );
    const detached = [...new Set(attached)];
    if (detached.length > 0 && !force) {
      const shown =
        detached.slice(0, namesShownMax).join(", ") + (detached.length > namesShownMax ? ", …" : "");
      throw refused(
        `${count(detached.length, "container is", "containers are")} attached (${shown}); remove them, or disconnect them with --force`,
      );
    }
    const blocks = dataplane.ipam.holdings().blocks.map(({ cidr }) => cidr);
    return { epoch: welcome.epoch, left: { node, blocks, detached } };
  }
}
