import type { JSX } from "preact";
import { Dialog } from "../ui/dialog.tsx";

/** A step that loses a part of a draft. */
export interface Discard {
  readonly title: string;
  readonly loss: string;
  readonly run: () => void;
}

export function DiscardDialog(props: Discard & { readonly onClose: () => void }): JSX.Element {
  const { title, loss, run, onClose } = props;
  const confirm = (): void => {
    onClose();
    run();
  };
  return (
    <Dialog label={title} onClose={onClose}>
      <div class="question">
        <h2>{title}?</h2>
        <p class="affects danger">{loss}</p>
        <footer>
          <button type="button" onClick={onClose}>
            Cancel
          </button>
          <button type="button" class="primary danger" onClick={confirm}>
            {title}
          </button>
        </footer>
      </div>
    </Dialog>
  );
}
