/**
 * The kernel's tables as a pass has last read them, and the parts that may have changed since. The next pass reads only those
 * parts, so a container that comes or goes costs a few requests on a node of any size.
 *
 * Invariant: a notification only says where to look, and its content never becomes state. Any change that could reach beyond
 * its link, and any doubt, leads to a dump of all tables.
 */
import { isDeepStrictEqual } from "node:util";
import type { EntryChange, Kernel, KernelOperation, Link, LinkRef } from "../../kernel/index.ts";
import type { NodeDesired } from "../desired.ts";
import { comesWithLink } from "../endpoint/churn.ts";
import type { AttachedEndpoint } from "../endpoint/spec.ts";
import { isDevice, routeProtocol } from "../entry/ownership.ts";
import { entryKey, entryLink } from "../entry/table-entry.ts";
import { linkIndexOf, linksByIndex } from "./kernel-entries.ts";
import { type Dumped, observe, observeLinks, observeRules, type TablesObserved } from "./observed.ts";
import type { PathCache } from "./path-cache.ts";

/** Number of changed links beyond which a dump is cheaper. */
const changedLinksMax = 32;

interface Changes {
  /** Links whose attributes or entries may have changed. */
  readonly links: Set<LinkRef>;
  /** Links whose settings may have changed; `all` is no name of a link. */
  readonly settings: Set<LinkRef>;
  hasRules: boolean;
  needsDump: boolean;
}

export class KnownTables {
  readonly #kernel: Kernel;
  readonly #paths: PathCache;
  #tables: Dumped | undefined;
  #changes = noChanges();
  #endpoints: ReadonlySet<AttachedEndpoint> = new Set();

  constructor(kernel: Kernel, paths: PathCache) {
    this.#kernel = kernel;
    this.#paths = paths;
  }

  /** False if the next reading is certain to be a dump. */
  get isKnown(): boolean {
    return this.#tables !== undefined && !this.#changes.needsDump;
  }

  forget(): void {
    this.#changes.needsDump = true;
  }

  noteLink(link: LinkRef): void {
    if (this.#isDevice(link)) this.forget();
    else this.#note(this.#changes.links, link);
  }

  noteSettings(link: LinkRef = "all"): void {
    this.#note(this.#changes.settings, link);
  }

  /** Returns false for a change that only a dump would cover. */
  noteEntry(change: EntryChange): boolean {
    if (change.kind === "rule") {
      this.#changes.hasRules = true;
      return change.rule.protocol === routeProtocol;
    }
    const index = linkIndexOf(change);
    if (!this.#tables || index === undefined || !comesWithLink(change) || this.#isDevice(index)) return false;
    const link = linksByIndex(this.#tables.links).get(index);
    // Linux does not report the route on another link that this one has replaced.
    const known = change.kind === "route" ? this.#tables.entries.get(entryKey(change)) : undefined;
    if (known && entryLink(known) !== link?.name) return false;
    this.noteLink(index);
    return true;
  }

  /** The next pass may begin before the notifications of these operations arrive. */
  noteOperations(operations: readonly KernelOperation[]): void {
    for (const operation of operations) {
      if (operation.op === "sysctl.put") this.noteSettings(operation.path[2]);
      else if (operation.op === "rule.put" || operation.op === "rule.delete") this.#changes.hasRules = true;
      else if ("route" in operation && operation.route.link !== undefined)
        this.noteLink(operation.route.link);
      else this.forget();
    }
  }

  /** @param endpoints include those that are not in the desired state yet */
  async read(
    desired: Pick<NodeDesired, "remotes">,
    endpoints: readonly AttachedEndpoint[],
    proven: TablesObserved["proven"],
  ): Promise<TablesObserved> {
    const before = this.#endpoints;
    this.#endpoints = new Set(endpoints);
    for (const { hostIfname, segment } of before.symmetricDifference(this.#endpoints)) {
      // An attachment may also create the bridge.
      if (segment) this.forget();
      else this.noteLink(hostIfname);
    }
    const known = this.isKnown ? this.#tables : undefined;
    const changes = this.#changes;
    this.#changes = noChanges();
    this.#tables = undefined;
    const patched = known && (await this.#patched(known, changes));
    this.#tables = patched
      ? { ...patched, paths: await this.#paths.paths(this.#kernel, desired, patched.routing), proven }
      : await observe(this.#kernel, desired, this.#paths, proven);
    return this.#tables;
  }

  #isDevice(ref: LinkRef): boolean {
    const link = typeof ref === "number" && this.#tables && linksByIndex(this.#tables.links).get(ref);
    return link ? isDevice(link) : false;
  }

  #note(changed: Set<LinkRef>, link: LinkRef): void {
    // A link may be noted by its name and by its index.
    if (changed.size < 2 * changedLinksMax) changed.add(link);
    else this.forget();
  }

  async #patched(known: Dumped, { links, settings, hasRules }: Changes): Promise<Dumped | undefined> {
    const kernel = this.#kernel;
    const tables = links.size > 0 ? await observeLinks(kernel, known, links) : known;
    if (!tables) return undefined;
    const fresh =
      settings.has("all") || settings.has("default")
        ? await kernel.links()
        : await Promise.all([...settings].map((link) => kernel.link(link)));
    return {
      ...(hasRules ? await observeRules(kernel, tables) : tables),
      links: withSettings(tables.links, fresh),
    };
  }
}

/** Any other difference has a notification of its own, which may also concern the link's entries. */
function withSettings(links: readonly Link[], fresh: readonly (Link | undefined)[]): readonly Link[] {
  if (fresh.length === 0) return links;
  const byIndex = new Map(fresh.map((link) => [link?.index, link?.settings]));
  return links.map((link) => {
    const settings = byIndex.get(link.index);
    return !settings || isDeepStrictEqual(settings, link.settings) ? link : { ...link, settings };
  });
}

function noChanges(): Changes {
  return { links: new Set(), settings: new Set(), hasRules: false, needsDump: false };
}
