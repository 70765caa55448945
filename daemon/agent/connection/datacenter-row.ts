/**
 * The row `datacenter` of an agent's status. DNS and the agent's own routes take the name from the node's settings, so a node
 * with another name than its server's cannot resolve `web.service.NAME.consul`. `heddle join` reads the row's details.
 */
import { type ComponentStatus, problemRows } from "../../../api/index.ts";

/** @param ofServer undefined before the first session */
export function datacenterRows(own: string, ofServer: string | undefined): ComponentStatus[] {
  if (!ofServer || ofServer.toLowerCase() === own.toLowerCase()) return [];
  return problemRows("datacenter", [{ code: "datacenter-differs", facts: { own, ofServer } }], { ofServer });
}
