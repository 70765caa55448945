/** The two forms of a refusal: an error that ends a command, and a reason among the findings. */
import { FabricError, messageOf } from "../../base/errors/index.ts";

export function refusal(summary: string, fix?: string): FabricError {
  return new FabricError("MOVE_REFUSED", summary, fix === undefined ? {} : { fix });
}

/** Returns the result, or the message of the error. */
export function orReason<T>(attempt: () => T): T | string {
  try {
    return attempt();
  } catch (error) {
    return messageOf(error);
  }
}
