import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../../lib/errors.ts";
import type { Action, ActionWork } from "../actions/action.ts";
import { changeApi, pageApi } from "../api.ts";
import { browserClock } from "../browser-clock.ts";
import { withoutBidi } from "../core/text.ts";
import { followOperation } from "../operation.ts";
import { usePage } from "../page-context.ts";
import { Command } from "./command.tsx";
import { Dialog } from "./dialog.tsx";
import { FormField } from "./field.tsx";

interface Run {
  readonly phase: "asking" | "running" | "done";
  readonly step?: string;
  readonly notes?: readonly string[];
  readonly next?: string;
  readonly error?: string;
}

/** What the action affects, with the manager's forecast once that has come. */
function useAffects(
  { affects = [], forecast }: Action,
  values: Readonly<Record<string, string>>,
): readonly string[] {
  const [told, setTold] = useState<readonly string[]>([]);
  useEffect(() => {
    // A forecast for earlier values must not replace a later one.
    const asking = new AbortController();
    const tell = (lines: readonly string[]): void => {
      if (!asking.signal.aborted) setTold(lines);
    };
    forecast?.(pageApi(asking.signal), (name) => values[name] ?? "").then(tell, (error: unknown) =>
      tell([`There is no forecast: ${messageOf(error)}`]),
    );
    return () => asking.abort();
  }, [forecast, values]);
  return [...told, ...affects];
}

function commandOf(action: Action, values: Readonly<Record<string, string>>, ownLabel: string) {
  try {
    return { command: action.command((name) => values[name] ?? "", ownLabel), wrong: "" };
  } catch (error) {
    return { command: "", wrong: messageOf(error) };
  }
}

/** Asks for an action's values, says what it affects and which command does the same, and runs it. */
export function ActionDialog(props: {
  readonly action: Action;
  /** Called when the action has run, and when the dialog should close. */
  readonly onDone: () => void;
  readonly onClose: () => void;
}): JSX.Element {
  const { action, onDone, onClose } = props;
  const { title, label, fields = [], isDestructive = false } = action;
  const verb = fields.length > 0 && !isDestructive ? "Apply" : label;
  const [values, setValues] = useState(() =>
    Object.fromEntries(fields.map(({ name, value = "" }) => [name, value])),
  );
  const [run, setRun] = useState<Run>({ phase: "asking" });
  const [closing] = useState(() => new AbortController());
  useEffect(() => () => closing.abort(), [closing]);
  const affects = useAffects(action, values);
  const ownLabel = usePage().caller?.Label ?? "";
  const { command, wrong } = commandOf(action, values, ownLabel);
  const { isLive } = usePage();
  const start = async (): Promise<void> => {
    const { signal } = closing;
    const notes: string[] = [];
    const note = (more: Partial<Run>): void => setRun((before) => ({ ...before, ...more }));
    const work: ActionWork = {
      api: changeApi(signal),
      operate: (call) => followOperation(call, work),
      ownLabel,
      clock: browserClock,
      // A single user's retries need no jitter.
      random: () => Promise.resolve({ float: () => 0 }),
      signal,
      onWarning: (text) => notes.push(withoutBidi(text)),
      onStep: (step) => note({ step }),
      onNext: (next) => note({ next }),
    };
    setRun({ phase: "running" });
    try {
      await action.run((name) => values[name] ?? "", work);
    } catch (error) {
      return setRun({ phase: "asking", error: messageOf(error), notes });
    }
    onDone();
    if (notes.length === 0) onClose();
    else note({ phase: "done", step: "", notes });
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    if (run.phase === "asking" && wrong === "" && isLive) void start();
  };
  return (
    <Dialog label={title} onClose={onClose}>
      <form onSubmit={submit}>
        <h2>{title}</h2>
        {run.phase !== "done" && (
          <fieldset disabled={run.phase === "running"}>
            {fields.map((field) => (
              <FormField
                key={field.name}
                field={field}
                value={values[field.name] ?? ""}
                onChange={(value) => setValues((before) => ({ ...before, [field.name]: value }))}
              />
            ))}
            {affects.length > 0 && (
              <ul class={isDestructive ? "affects danger" : "affects"}>
                {affects.map((text) => (
                  <li key={text}>{text}</li>
                ))}
              </ul>
            )}
            {command !== "" && <Command text={command} />}
          </fieldset>
        )}
        <div role="status">
          {[run.step, ...(run.notes ?? [])].filter(Boolean).map((text) => (
            <p key={text}>{text}</p>
          ))}
        </div>
        {run.next !== undefined && <Command text={run.next} />}
        {(wrong || run.error) && (
          <p class="banner" role="alert">
            {wrong || run.error}
          </p>
        )}
        <footer>
          <button type="button" autofocus={isDestructive} onClick={onClose}>
            {run.phase === "done" ? "Close" : "Cancel"}
          </button>
          {run.phase !== "done" && (
            <button
              type="submit"
              class={isDestructive ? "primary danger" : "primary"}
              autofocus={!isDestructive && fields.length === 0}
              aria-disabled={run.phase === "running" || wrong !== "" || !isLive}
            >
              {run.phase === "running" ? "Working …" : verb}
            </button>
          )}
        </footer>
      </form>
    </Dialog>
  );
}
