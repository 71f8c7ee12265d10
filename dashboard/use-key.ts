import { useLayoutEffect } from "preact/hooks";

/** Whether the key goes to a text input, or to a dialog. */
function isTaken(event: KeyboardEvent): boolean {
  const [target] = event.composedPath();
  if (!(target instanceof HTMLElement)) return false;
  return target.isContentEditable || target.closest("input, textarea, select, dialog") !== null;
}

/** Calls `act` when `key` is pressed by itself. It works as soon as the page is drawn. */
export function useKey(key: string, act: (() => void) | undefined): void {
  useLayoutEffect(() => {
    const listen = (event: KeyboardEvent): void => {
      if (!act || event.key !== key || event.ctrlKey || event.altKey || event.metaKey) return;
      if (isTaken(event)) return;
      event.preventDefault();
      act();
    };
    addEventListener("keydown", listen);
    return () => removeEventListener("keydown", listen);
  }, [key, act]);
}
