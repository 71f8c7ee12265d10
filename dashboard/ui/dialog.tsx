import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

/** A modal dialog that is open while it is drawn. The browser traps the focus and restores it. */
export function Dialog(props: {
  readonly label: string;
  readonly class?: string;
  /** Without it, the user cannot dismiss the dialog. */
  readonly onClose: (() => void) | undefined;
  readonly children: ComponentChildren;
}): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const element = dialog.current;
    element?.showModal();
    return () => element?.close();
  }, []);
  return (
    <dialog
      ref={dialog}
      class={props.class}
      aria-label={props.label}
      closedby={props.onClose ? "closerequest" : "none"}
      onCancel={props.onClose ?? ((event) => event.preventDefault())}
    >
      {props.children}
    </dialog>
  );
}
