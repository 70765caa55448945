/** Reads the snapshot in the body of a request. */
import { systemClock, waitAtMost } from "../../../base/clock/index.ts";
import { type ApiRequest, uploadedBytes } from "../../http/request.ts";
import { snapshotBytesMax, unpackSnapshot } from "./archive.ts";
import { type Snapshot, snapshotLimits, tooLarge } from "./snapshot.ts";

/** @throws as `unpackSnapshot` */
export async function unpackUpload(request: ApiRequest, bytesMax = snapshotBytesMax): Promise<Snapshot> {
  const parts = uploadedBytes(request)[Symbol.asyncIterator]();
  let isAnswered = false;
  try {
    if (Number(request.headers["content-length"]) > bytesMax) throw tooLarge(bytesMax);
    // Has no `return`, so that the upload stays open when the reader gives up.
    return await unpackSnapshot({ [Symbol.asyncIterator]: () => ({ next: () => parts.next() }) }, bytesMax);
  } finally {
    // Some clients read no answer while they send, and would see a broken connection instead of the reason.
    const discard = async () => {
      for (let bytes = 0; !isAnswered && bytes <= snapshotLimits.refusedUploadBytesMax;) {
        const part = await parts.next();
        if (part.done) break;
        bytes += part.value.length;
      }
      await parts.return?.();
    };
    await waitAtMost(
      systemClock,
      snapshotLimits.refusedUploadWaitMs,
      discard().catch(() => undefined),
    );
    isAnswered = true;
  }
}
