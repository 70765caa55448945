/**
 * Caches the last design. On a node with 10,000 remotes a design takes a quarter of a pass, and most passes
 * concern one or two changed entries. `designNode` is pure, so its result is valid while its inputs are the
 * same. The paths to other nodes stay valid even longer: while only containers come and go.
 *
 * The paths and the proven paths compare by identity. The rest compares by content, which is cheap for the parts that are the
 * same objects as before.
 */

import { isDeepStrictEqual } from "node:util";
import type { Link } from "../../kernel/index.ts";
import { isSameFabric, type NodeDesired } from "../desired.ts";
import { isOfEveryLink } from "../endpoint/churn.ts";
import { isHostEnd, isOurs } from "../entry/ownership.ts";
import type { TablesObserved } from "../observed/observed.ts";
import { type Design, designNode, designPaths, type PathDesign } from "./design.ts";

interface Last {
  readonly desired: NodeDesired;
  readonly observed: Omit<TablesObserved, "entries">;
  readonly paths: PathDesign;
  readonly design: Design;
}

export class DesignCache {
  #last: Last | undefined;

  /** Desired states are never changed in place. */
  design(desired: NodeDesired, tables: TablesObserved): Design {
    const { entries: _entries, ...observed } = tables;
    const last = this.#last && hasSamePaths(this.#last, desired, observed) ? this.#last : undefined;
    const isSame =
      last &&
      areSame(last.observed.links, observed.links) &&
      isDeepStrictEqual(last.desired.endpoints, desired.endpoints) &&
      isDeepStrictEqual(last.desired.published, desired.published);
    // An extension may depend on anything.
    const paths = last && (isSame || !desired.extension) ? last.paths : designPaths(desired, tables);
    const design = isSame ? last.design : designNode(desired, tables, paths);
    this.#last = { desired, observed, paths, design };
    return design;
  }
}

function hasSamePaths(last: Last, desired: NodeDesired, observed: Last["observed"]): boolean {
  const before = last.observed;
  const factsOf = ({ endpoints }: NodeDesired, { addresses, foreign, hostRouting }: Last["observed"]) => [
    new Set(endpoints.map(({ segment }) => segment && JSON.stringify(segment.bridge))),
    addresses.filter(({ ip }) => !isOfEveryLink(ip)),
    foreign,
    hostRouting,
  ];
  // No path to a node leads through a container's link, or through a port of another program's bridge.
  const mayCarry = (link: Link) => !isHostEnd(link) && (link.masterIndex === undefined || isOurs(link));
  return (
    before.paths === observed.paths &&
    before.proven === observed.proven &&
    isSameFabric(last.desired, desired) &&
    areSame(before.links.filter(mayCarry), observed.links.filter(mayCarry)) &&
    isDeepStrictEqual(factsOf(last.desired, before), factsOf(desired, observed))
  );
}

/** A design depends on which settings a link has, but not on their values. */
function areSame(a: readonly Link[], b: readonly Link[]): boolean {
  const shapeOf = (link?: Link) => ({ ...link, settings: Object.keys(link?.settings ?? {}) });
  return (
    a.length === b.length &&
    a.every((link, i) => link === b[i] || isDeepStrictEqual(shapeOf(link), shapeOf(b[i])))
  );
}
