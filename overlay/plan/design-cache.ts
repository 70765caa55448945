/**
 * Caches the last design. On a node with 10,000 remotes a design takes a quarter of a pass, and most passes
 * concern one or two changed entries. `designNode` is pure, so its result is valid while its inputs are the
 * same. Large inputs (the desired state, the paths, the proven paths) compare by identity, the rest by content.
 */

import type { NodeDesired } from "../desired.ts";
import type { TablesObserved } from "../observed/observed.ts";
import { type Design, designNode } from "./design.ts";

interface Last {
  readonly desired: NodeDesired;
  readonly paths: TablesObserved["paths"];
  readonly proven: TablesObserved["proven"];
  readonly state: string;
  readonly design: Design;
}

export class DesignCache {
  #last: Last | undefined;

  /** Desired states are never changed in place. */
  design(desired: NodeDesired, observed: TablesObserved): Design {
    // A design depends on which settings a link has, but not on their values.
    const links = observed.links.map((link) => ({ ...link, settings: Object.keys(link.settings ?? {}) }));
    const state = JSON.stringify([links, observed.addresses, [...observed.foreign], observed.hostRouting]);
    const last = this.#last;
    const { paths, proven } = observed;
    const isSeen = last?.state === state && last.paths === paths && last.proven === proven;
    if (isSeen && isSame(last.desired, desired)) return last.design;
    const design = designNode(desired, observed);
    this.#last = { desired, paths, proven, state, design };
    return design;
  }
}

function isSame(a: NodeDesired, b: NodeDesired): boolean {
  if (a.self !== b.self || a.networks !== b.networks || a.remotes !== b.remotes) return false;
  if (a.published !== b.published || a.announced !== b.announced || a.extension !== b.extension) return false;
  if (a.serviceRanges !== b.serviceRanges || a.publicRoutes !== b.publicRoutes) return false;
  return a.endpoints.length === b.endpoints.length && a.endpoints.every((each, i) => each === b.endpoints[i]);
}
