/** Lets an ephemeral node join again when a server rejects its certificate, as it does after the node was forgotten. */

import { detach } from "../../../base/defects/index.ts";
import { type Fault, faultOf } from "../../../base/errors/index.ts";
import { type AgentTrust, type ControlEvent, isPassingRefusal, isRejection } from "../../../control/index.ts";
import type { Log } from "../../process/log.ts";

export class EphemeralReturn {
  readonly #trust: Pick<AgentTrust, "isEphemeral" | "rejoin">;
  readonly #log: Pick<Log, "warn">;
  readonly #onJoined: () => void;
  #isAsking = false;
  #refusal: Fault | undefined;

  constructor(
    trust: Pick<AgentTrust, "isEphemeral" | "rejoin">,
    log: Pick<Log, "warn">,
    onJoined: () => void,
  ) {
    this.#trust = trust;
    this.#log = log;
    this.#onJoined = onJoined;
  }

  /** The reason why the node got no new certificate, while servers reject the current one. */
  get refusal(): Fault | undefined {
    return this.#refusal;
  }

  /** Connections never wait for the join, because a stalled server can look like one that rejects the certificate. */
  follow(event: ControlEvent): void {
    if (event.kind === "connected") this.#refusal = undefined;
    if (event.kind === "refused" && this.#trust.isEphemeral && isRejection(event.error) && !this.#isAsking)
      detach("join again as an ephemeral node", this.#join(event.address));
  }

  async #join(server: string): Promise<void> {
    this.#isAsking = true;
    try {
      if (await this.#trust.rejoin(server)) this.#onJoined();
      this.#refusal = undefined;
    } catch (error) {
      const refusal = isPassingRefusal(error) ? undefined : faultOf(error);
      if (refusal && refusal.summary !== this.#refusal?.summary)
        this.#log.warn({ error, address: server }, "join again as an ephemeral node");
      this.#refusal = refusal;
    } finally {
      this.#isAsking = false;
    }
  }
}
