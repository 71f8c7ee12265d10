import type { RefObject } from "preact";
import { useEffect, useState } from "preact/hooks";

/** Distance from the window within which elements are drawn, so that scrolling does not show them missing. */
const NEAR = "600px";
/** Maximum number of elements first rendered in one frame. A scroll jump brings dozens into range at once. */
const PER_FRAME_MAX = 5;

/** Callbacks of the elements that are near the viewport and waiting to be rendered. */
const waiting = new Set<() => void>();
let isPlanned = false;

function admit(): void {
  for (const show of [...waiting].slice(0, PER_FRAME_MAX)) {
    waiting.delete(show);
    show();
  }
  isPlanned = waiting.size > 0;
  if (isPlanned) requestAnimationFrame(admit);
}

/** Whether an element is in the window or near it. Drawing thousands of tasks that nobody sees would take too long. */
export function useIsNear(element: RefObject<HTMLElement | null>): boolean {
  const [isNear, setNear] = useState(false);
  useEffect(() => {
    const show = (): void => setNear(true);
    const observer = new IntersectionObserver(
      (entries) => {
        if (!entries.at(-1)?.isIntersecting) {
          waiting.delete(show);
          setNear(false);
          return;
        }
        waiting.add(show);
        if (!isPlanned) requestAnimationFrame(admit);
        isPlanned = true;
      },
      { rootMargin: NEAR },
    );
    if (element.current) observer.observe(element.current);
    return () => {
      observer.disconnect();
      waiting.delete(show);
    };
  }, [element]);
  return isNear;
}
