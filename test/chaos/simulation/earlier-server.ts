/** The store as the address plan of a server of 0.7.0 uses it. The simulation gives that server no contact and no marks. */
import { ipamKeys, type NodeLease } from "../../../ipam/index.ts";
import { type Operation, putRecord, type Store } from "../../../store/index.ts";
import type { Truth } from "./truth.ts";

/** That release knows neither the setting nor vacated blocks, and keeps the unknown fields of a lease that it renews. */
export function asEarlierServer(store: Store, truth: Truth): Store {
  const isUnknown = (operation: Operation) =>
    "key" in operation &&
    (operation.key === ipamKeys.leaseLengths || operation.key.startsWith(ipamKeys.vacated("")));
  const withUnknownFields = (operation: Operation): Operation => {
    if (operation.op !== "put" || !operation.key.startsWith(ipamKeys.nodes)) return operation;
    const stored = truth.at(operation.key, truth.revision);
    const before = stored && leaseOf(stored.value);
    const next = leaseOf(operation.value);
    return before?.epoch === next.epoch ? putRecord(operation.key, { ...before, ...next }) : operation;
  };
  return {
    ...store,
    txn: (txn) =>
      store.txn({
        ...txn,
        compare: (txn.compare ?? []).filter(({ key }) => !key.startsWith(ipamKeys.vacated(""))),
        success: txn.success.filter((operation) => !isUnknown(operation)).map(withUnknownFields),
      }),
  };
}

function leaseOf(value: Uint8Array): NodeLease {
  return JSON.parse(Buffer.from(value).toString()) as NodeLease;
}
