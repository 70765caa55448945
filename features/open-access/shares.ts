/** The shares by which servers and agents agree on the services of containers during an upgrade. */
import * as z from "zod";

/** In the report of a server. The previous release sends no such field. */
export const closedShape = z.object({ isClosed: z.boolean().default(false) });

/** In the report of a node: the containers whose services the finish would change. */
export const openServicesShare = "open-services";
export const openServicesShape = z.object({ variables: z.array(z.string()), images: z.array(z.string()) });
