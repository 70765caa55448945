/**
 * etcd's progress according to the headers of its replies. In linearizable replies neither the revision nor the term
 * goes back: the term in a header is that of the last applied entry (etcd's server.go, `setTerm`). An etcd that is
 * behind was restored from a backup, which keeps the cluster id when the members keep their URLs and token
 * (membership/member.go).
 *
 * A member that has just started may not know a term yet, so 0 is ignored.
 */
import type { ResponseHeader } from "./proto/gen/etcd_pb.ts";

export interface Progress {
  readonly revision: number;
  readonly term: number;
}

export const noProgress: Progress = { revision: 0, term: 0 };

/** Returns the progress after this reply. */
export function advance(known: Progress, { revision, raftTerm }: ResponseHeader): Progress {
  return {
    revision: Math.max(known.revision, Number(revision)),
    term: Math.max(known.term, Number(raftTerm)),
  };
}

/** Returns undefined for a reply without a header, and for a serializable read, which may lag. */
export function linearizableHeader(request: object, reply: object): ResponseHeader | undefined {
  if (!("header" in reply) || ("serializable" in request && request.serializable === true)) return undefined;
  return reply.header as ResponseHeader | undefined;
}

/** `known` is the progress from before the call was sent. */
export function isBehind(header: ResponseHeader | undefined, known: Progress): boolean {
  if (!header) return false;
  const { revision, raftTerm } = header;
  return Number(revision) < known.revision || (raftTerm !== 0n && Number(raftTerm) < known.term);
}
