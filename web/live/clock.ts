/** The time of the process that serves the page, so that ages are right whatever the browser's clock says. */
import { signal } from "@preact/signals";

let offsetMs = 0;

/** Unix time; changes once per second. */
export const nowMs = signal(Date.now());

export function startClock(): void {
  setInterval(() => {
    if (!document.hidden) nowMs.value = Date.now() + offsetMs;
  }, 1000);
}

export function adjustClock(processMs: number): void {
  offsetMs = processMs - Date.now();
  nowMs.value = processMs;
}
