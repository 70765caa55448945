/** The part that shows in the status where the running process differs from its configuration. */
import type { ComponentStatus } from "../../api/index.ts";
import type { ProcessOptions } from "./options.ts";

export const configurationPart = {
  name: "configuration",
  open: ({ options }: { readonly options: ProcessOptions }) => ({
    status(): readonly ComponentStatus[] {
      const { problems = [], notes = [] } = options.configuration?.() ?? {};
      const summary = [...problems, ...notes].join("; ");
      return summary === ""
        ? []
        : [{ name: "configuration", state: problems.length > 0 ? "degraded" : "ok", summary }];
    },
  }),
};
