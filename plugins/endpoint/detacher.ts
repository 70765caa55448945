/**
 * Detaches one endpoint: kernel → leases (the addresses go into quarantine) → deletion of the journal entry. After a
 * full disk, completes the rest in the background.
 *
 * Cost: two commits, of which the caller waits for one.
 */

import { detach } from "../../base/defects/index.ts";
import { hostInterfaceName } from "../../overlay/index.ts";
import type { EndpointRef } from "./endpoint.ts";
import type { EndpointJournal } from "./journal.ts";
import { ownerOf } from "./leases.ts";
import type { EndpointChange, EndpointServiceOptions } from "./options.ts";
import { once } from "./overlap.ts";
import { PendingDetachments } from "./pending-detachments.ts";

export class Detacher {
  readonly #options: EndpointServiceOptions;
  readonly #journal: EndpointJournal;
  readonly #notify: (change: EndpointChange) => void;
  readonly #unfinished: PendingDetachments;

  /** @param inTurn runs a task when no other operation on the container is running */
  constructor(
    options: EndpointServiceOptions,
    journal: EndpointJournal,
    notify: (change: EndpointChange) => void,
    inTurn: (ref: EndpointRef, task: () => Promise<void>) => Promise<void>,
  ) {
    this.#options = options;
    this.#journal = journal;
    this.#notify = notify;
    this.#unfinished = new PendingDetachments(options.clock, (ref) => inTurn(ref, () => this.#finish(ref)));
  }

  /** The endpoint was attached again, so there is nothing left to complete. */
  forget(ref: EndpointRef): void {
    this.#unfinished.forget(ref);
  }

  /** Ends the work in the background. */
  stop(): Promise<void> {
    return this.#unfinished.stop();
  }

  /** Must not run concurrently with another operation on the container. @throws as `EndpointService.detach` */
  async detach(ref: EndpointRef): Promise<void> {
    const { addresses, links, flows } = this.#options;
    const owner = ownerOf(ref);
    const existing = this.#journal.get(ref);
    if (existing?.phase === "attached") {
      this.#journal.hold({ ...existing, phase: "detaching" });
      this.#notify({ kind: "detached", ...(existing.link && { link: existing.link }) });
    }
    const form = existing?.request.form;
    // The write to disk overlaps with the removal of the interface.
    const release = once(() => addresses.release(undefined, owner));
    // An incomplete attach has only its leases. After a lost node lease only the journal knows the addresses, and
    // after a lost journal only the link remains.
    const known = existing && existing.phase !== "attaching" ? existing.addresses : [];
    const leased = [...new Set([...known, ...addresses.leasesOf(owner)].map(({ ip }) => ip))];
    if (form?.kind !== "addresses") {
      const ips = new Set([...(existing?.request.addresses ?? []), ...leased]);
      const hostIfname = hostInterfaceName(ref.containerId, ref.ifname);
      const link = existing?.phase === "attached" ? existing.link : undefined;
      const target = {
        hostIfname,
        addresses: [...ips],
        ...(form && { netns: form.netns }),
        // The runtime itself removes a handed-over interface from the container.
        ...(form?.kind === "interface" && { ifname: ref.ifname }),
        ...(link?.routing && { routing: link.routing }),
      };
      // Its errors are caught below.
      await links.detach(target, () =>
        detach(
          "release a container's address",
          release().catch(() => undefined),
        ),
      );
    }
    flows?.end(leased);
    try {
      await release();
      this.#unfinished.forget(ref);
    } catch {
      // The addresses stay leased on disk, so no other endpoint gets them, also after a restart.
      this.#unfinished.add(ref);
      return;
    }
    // Not awaited: after a crash, an entry without leases is recognized as detached.
    if (existing) this.#unfinished.follow(ref, this.#journal.delete(ref));
  }

  /** Completes a detachment after a full disk, unless the interface has been attached again. */
  async #finish(ref: EndpointRef): Promise<void> {
    if (this.#journal.get(ref)?.phase === "attached") this.#unfinished.forget(ref);
    else await this.detach(ref);
  }
}
