/** A fault that consists of one nftables rule. */
import type { Host } from "../../lab/host.ts";
import type { Effect } from "../lab/faults/inflict.ts";

let tableCount = 0;

/** @param hook `input` or `forward`; `bridge` for the frames that a switch forwards */
export function dropping(
  host: Host,
  hook: "input" | "forward" | "bridge",
  ...matches: readonly string[]
): Effect {
  const table = `${hook === "bridge" ? "bridge" : "inet"} fault${tableCount++}`;
  const rules = matches.map((match) => `${match} drop;`).join(" ");
  const chain = `chain lost { type filter hook ${hook === "input" ? "input" : "forward"} priority 0; ${rules} }`;
  return {
    begin: () => void host.run(["nft", `table ${table} { ${chain}; }`]),
    end: () => void host.run(["nft", `delete table ${table}`]),
  };
}
