/** The declarations of podman. */
import type { ProblemDeclarations } from "../../base/problems/index.ts";

export const declared = {
  problems: {
    /** Policies cannot use the labels of a container of podman. */
    "podman-labels-unknown": { forOwner: {} },
    /** Containers of podman need its API socket, which does not respond. */
    "podman-socket-missing": { forOwner: { fix: "ask the operator to enable podman's socket" } },
    /** A container of podman cannot resolve some names, or does not use its own name servers. */
    "podman-names": { forOwner: {} },
  } satisfies ProblemDeclarations,
};
