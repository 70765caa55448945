/** glibc keeps the pages of freed memory that lie below one in use. Source: malloc_trim(3). */
import { load } from "koffi";

/** Returns those pages to the system. */
export function trimMalloc(): void {
  try {
    load(null).func("int malloc_trim(size_t pad)")(0);
  } catch {
    // musl has no such function, and returns free pages by itself.
  }
}
