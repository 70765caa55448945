/** The browser's storage. It throws when it is blocked or full; a value then lasts until the page reloads. */

type Area = "sessionStorage" | "localStorage";

/** Several fabrics may share an origin under different prefixes. */
const keyOf = (name: string) => `heddle-${name} ${location.pathname}`;

export function readStored(area: Area, name: string): string | undefined {
  try {
    return globalThis[area].getItem(keyOf(name)) ?? undefined;
  } catch {
    return undefined;
  }
}

export function writeStored(area: Area, name: string, text: string | undefined): void {
  try {
    // A full storage must not keep the previous value.
    globalThis[area].removeItem(keyOf(name));
    if (text !== undefined) globalThis[area].setItem(keyOf(name), text);
  } catch {}
}
