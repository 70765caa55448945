/**
 * Keeps the scroll position in each entry of the browser's history. The browser would restore it before the view has its
 * data, so the page returns to it whenever its height changes, until the user scrolls.
 */

/** Safari limits the rate of changes to the history. */
const saveMs = 150;

export function keepScrollPosition(): void {
  let wanted: number | undefined;
  let saving: ReturnType<typeof setTimeout> | undefined;
  const restore = () => wanted !== undefined && scrollTo(0, wanted);
  const arrive = () => {
    wanted = history.state?.scrollY ?? 0;
    restore();
  };
  const save = () => {
    const { scrollHeight, clientHeight } = document.documentElement;
    if (wanted !== undefined && Math.abs(scrollY - Math.min(wanted, scrollHeight - clientHeight)) < 2) return;
    wanted = undefined;
    clearTimeout(saving);
    saving = setTimeout(flush, saveMs);
  };
  const flush = () => wanted === undefined && history.replaceState({ scrollY }, "");
  history.scrollRestoration = "manual";
  new ResizeObserver(restore).observe(document.body);
  addEventListener("scroll", save);
  addEventListener("click", flush, { capture: true });
  addEventListener("beforeunload", flush);
  addEventListener("popstate", arrive);
  arrive();
}
