/** The metadata `heddle-prefer: zone`, with which a service's name and address lead to the client's own zone first. Pure. */

export const preferKey = "heddle-prefer";

interface WithMeta {
  readonly meta?: Readonly<Record<string, string>> | undefined;
}

/** During a rollout, one instance with the metadata is enough. */
export function prefersZone({ meta }: WithMeta): boolean {
  return meta?.[preferKey]?.toLowerCase() === "zone";
}

/** Returns a sentence if the metadata has a value without effect. */
export function preferenceWarning(service: string, meta: NonNullable<WithMeta["meta"]>): string | undefined {
  if (!meta[preferKey] || prefersZone({ meta })) return undefined;
  const quoted = (text = "") => JSON.stringify(text.slice(0, 64));
  return `service ${quoted(service)} is registered, but its metadata ${preferKey}: ${quoted(meta[preferKey])} is ignored; write zone`;
}
