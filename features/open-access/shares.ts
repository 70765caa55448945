/** The shares by which the dry run of an upgrade learns what only agents know. */
import * as z from "zod";

/** In the report of a node: the containers whose services the finish would change. */
export const openServicesShare = "open-services";
export const openServicesShape = z.object({
  variables: z.array(z.string()),
  images: z.array(z.string()),
  checks: z.array(z.string()),
});

/** In the report of a node: the addresses that have read the catalog without a token since the agent started. */
export const openReadersShare = "open-readers";
export const openReadersShape = z.array(z.string());

/** In the report of a node that gives its default token to clients beyond loopback: their addresses, since the agent started. */
export const openBorrowersShare = "open-borrowers";
