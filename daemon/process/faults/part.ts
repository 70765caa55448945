/** The part that shows the crashes and the defects of the process. Beside a server in the same process, the agent leaves that to it. */
import { counter, gauge, problemRows } from "../../../api/index.ts";
import type { ProcessOptions } from "../options.ts";
import type { OpenPart } from "../part.ts";

export const faultsPart = {
  name: "faults",
  open({ options: { faults } }: { readonly options: ProcessOptions }): OpenPart<undefined> {
    if (!faults) return {};
    return {
      status: () =>
        problemRows(
          "process",
          [faults.crashProblem(), faults.defectProblem()].filter((each) => each !== undefined),
        ),
      metrics: () => [
        gauge("heddle.process.crashes", "Crashes of this process within the last 24 hours", faults.crashes),
        counter("heddle.process.defects", "Internal errors after which the process went on", faults.defects),
      ],
    };
  },
};
