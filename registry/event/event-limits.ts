/** The limits of user events, apart from the writer, which loads at its first use. */

/** User events kept; the oldest are dropped first. */
export const eventsMax = 256;
/** User events kept of each tenant, beside the others. */
export const tenantEventsMax = 64;
/** Payload of a user event; larger ones return 413. */
export const eventPayloadBytesMax = 8 * 1024;
/** Name and each filter of a user event. */
export const eventTextBytesMax = 512;
