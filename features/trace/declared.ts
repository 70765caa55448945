/** The declarations of `heddle trace`. */
import type { ErrorDeclarations } from "../../base/errors/index.ts";

export const declared = {
  errors: {
    /**
     * `heddle trace` does not know one of the two ends, or several containers have an ID that starts with the given
     * text, or the target is the address of a Kubernetes Service.
     * Fix: Use the full ID of the container, its address, the name of a service or node, or run the command on the
     * container's node.
     */
    DAEMON_TRACE_END: { http: 404, exit: 4 },
  } satisfies ErrorDeclarations,
};
