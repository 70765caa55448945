/** Which service has which address, from the store's records. Part of the registry's state, like the catalog. */
import type { Cidr, Ip } from "../../base/addr/index.ts";
import type { StoreItem } from "../../store/index.ts";
import { decodeAssignedOffset, decodeServiceRanges } from "../codec.ts";
import { assignedOffsetKey, type KeyParts, serviceRangesKey } from "../keys.ts";
import { type AssignedOffset, addressesAt } from "./address-plan.ts";

type AddressParts = Extract<KeyParts, { readonly kind: "serviceRanges" | "serviceAddress" }>;

interface Stored<T> {
  readonly value: T;
  readonly revision: number;
}

const noAddresses: readonly Ip[] = [];

export class AddressState {
  /** By service in lower case. */
  readonly #offsets = new Map<string, Stored<AssignedOffset>>();
  #ranges: Stored<readonly Cidr[]> = { value: [], revision: 0 };
  readonly #onChange: (service: string) => void;

  /** `onChange` is called with each service whose address may have changed. */
  constructor(onChange: (service: string) => void) {
    this.#onChange = onChange;
  }

  get ranges(): readonly Cidr[] {
    return this.#ranges.value;
  }

  /** Services with an address, in lower case. A removed service keeps its record, but not its address. */
  names(): readonly string[] {
    return [...this.#offsets.values()].flatMap(({ value }) =>
      value.goneAtMs === undefined ? [value.name] : [],
    );
  }

  /** Store keys of all current records. */
  *keys(): Generator<string> {
    if (this.#ranges.revision > 0) yield serviceRangesKey;
    for (const service of this.#offsets.keys()) yield assignedOffsetKey(service);
  }

  /** At most one per family; empty for a service without an address. */
  of(service: string): readonly Ip[] {
    if (this.#offsets.size === 0) return noAddresses;
    const known = this.#offsets.get(service.toLowerCase())?.value;
    return known && known.goneAtMs === undefined ? addressesAt(this.ranges, known.offset) : noAddresses;
  }

  revisionOf(parts: AddressParts): number {
    return parts.kind === "serviceRanges"
      ? this.#ranges.revision
      : (this.#offsets.get(parts.service)?.revision ?? 0);
  }

  /** Returns false for a record that cannot be decoded. */
  put(parts: AddressParts, { value: bytes, modRevision: revision }: StoreItem): boolean {
    if (parts.kind === "serviceRanges") {
      const value = decodeServiceRanges(bytes);
      if (value) this.#setRanges({ value, revision });
      return value !== undefined;
    }
    const value = decodeAssignedOffset(bytes);
    if (!value) return false;
    this.#offsets.set(parts.service, { value, revision });
    this.#onChange(parts.service);
    return true;
  }

  delete(parts: AddressParts): void {
    if (parts.kind === "serviceRanges") this.#setRanges({ value: [], revision: 0 });
    else if (this.#offsets.delete(parts.service)) this.#onChange(parts.service);
  }

  #setRanges(ranges: Stored<readonly Cidr[]>): void {
    this.#ranges = ranges;
    for (const service of this.#offsets.keys()) this.#onChange(service);
  }
}
