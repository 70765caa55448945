/** The share by which the dry run of an upgrade learns about the services of containers. */
import * as z from "zod";

/** In the report of a node: the containers whose services the finish would change. */
export const openServicesShare = "open-services";
export const openServicesShape = z.object({ variables: z.array(z.string()), images: z.array(z.string()) });
