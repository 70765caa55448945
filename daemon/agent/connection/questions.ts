/** Questions between nodes. A question is a JSON object, and its `kind` selects the part that answers it. */
import * as z from "zod";
import { FabricError } from "../../../base/errors/index.ts";

/** Each function checks its question with `readMessage`, because any node may ask. */
export type Answers = Readonly<Record<string, (json: string) => Promise<string>>>;

const anyQuestion = z.object({ kind: z.string() });

/** @throws CONTROL_PROTOCOL if no part knows the kind, and the error of the part */
export async function answerByKind(parts: readonly { answers?: Answers }[], json: string): Promise<string> {
  const { kind } = readMessage(anyQuestion, json);
  const answer = parts.find(({ answers = {} }) => Object.hasOwn(answers, kind))?.answers?.[kind];
  if (!answer) throw otherFormat();
  return answer(json);
}

/** @throws CONTROL_PROTOCOL */
export function readMessage<T>(shape: z.ZodType<T>, text: string): T {
  try {
    return shape.parse(JSON.parse(text));
  } catch (cause) {
    throw otherFormat(cause);
  }
}

function otherFormat(cause?: unknown): FabricError {
  return new FabricError(
    "CONTROL_PROTOCOL",
    "read a message of another node: its release uses another format; install the same release on all nodes",
    { cause },
  );
}
