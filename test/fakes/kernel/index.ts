/** The in-memory fake of Linux. */
export { MemoryKernel } from "./memory-kernel.ts";
