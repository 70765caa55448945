/**
 * The protocol of a link. It uses the messages of fabric.proto under paths of its own.
 *
 * `Follow` carries one view, the exports: `about` → ExporterInfo, and `<node>/<id>` → ExportedInstance. The exporter
 * handles messages in order. After `Subscribe` it catches up with its store. It answers `Heartbeat` after all changes
 * that it knows, so the reply proves that the copy was complete when the heartbeat was sent.
 */
import type { CheckRecord, NodeRecord, ServiceRecord } from "../../registry/index.ts";
import { controlService, enrollmentService } from "../control-service.ts";
import type { ServerPlace } from "../server-routes.ts";
import type { TrustSummary } from "../trust/trust-summary.ts";

export const linkService = {
  /** With a token and without a certificate. The token determines the name. */
  enroll: { ...enrollmentService.enroll, path: "/heddle.control.v1.Link/Enroll" },
  /** Without a certificate: the request is signed with the link's key. */
  renew: { ...enrollmentService.return, path: "/heddle.control.v1.Link/Renew" },
  /** The only call that a link's certificate permits. */
  follow: { ...controlService.session, path: "/heddle.control.v1.Link/Follow" },
};

export const exportsView = "exports";
export const aboutItem = "about";

export interface ExporterInfo extends TrustSummary {
  /** Address pools, for a warning about overlaps. */
  readonly pools: readonly string[];
  /** The running servers. */
  readonly servers?: readonly ServerPlace[];
}

export interface ExportedInstance {
  readonly node: NodeRecord;
  readonly service: ServiceRecord;
  readonly checks: readonly CheckRecord[];
}
