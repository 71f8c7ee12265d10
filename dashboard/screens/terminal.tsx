import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { placeOf } from "../../contract/views/task-place.ts";
import { containerKey, containerNameOf, taskIdOf } from "../../contract/api/extra-containers.ts";
import { SHELLS, type EndMessage } from "../server/terminal-messages.ts";
import { nodeName, serviceName, type Slot, type Swarm } from "../../contract/views/swarm.ts";
import type { Task } from "../../contract/api/types.ts";
import { firstRunning, successorOf } from "../core/place.ts";
import { ENDED } from "../api.ts";
import { serviceLink, terminalLink } from "../route.ts";
import { usePage } from "../page-context.ts";
import { Command } from "../ui/command.tsx";
import { useKey } from "../use-key.ts";

const EXEC = "POST /skep/v1/tasks/:id/exec";

export function TerminalLink({
  task,
  container,
}: {
  readonly task: Task;
  readonly container?: string;
}): JSX.Element {
  const isOffered = usePage().may(EXEC) && task.Status.State === "running";
  return <>{isOffered && <a href={terminalLink(containerKey(task.ID, container))}>Terminal</a>}</>;
}

/** Opens a shell in the first running task of a service when `t` is pressed. */
export function TerminalKey({ slots }: { readonly slots: readonly Slot[] }): JSX.Element {
  const taskId = usePage().may(EXEC) ? firstRunning(slots)?.ID : undefined;
  useKey("t", taskId === undefined ? undefined : () => (location.hash = terminalLink(taskId)));
  if (taskId === undefined) return <></>;
  return (
    <p class="quiet minor">
      <kbd>t</kbd> opens a terminal in the first that runs.
    </p>
  );
}

/** Links to the replacement of a task that ended while a shell was open in it. */
function Replaced({ task, swarm }: { readonly task?: Task; readonly swarm: Swarm }): JSX.Element {
  // The page does not list the tasks of a service that has gone to another team.
  if (!task)
    return (
      <>
        The task has ended, or you no longer have access to it. <a href="#/">See all services</a>
      </>
    );
  const next = successorOf(task, swarm.tasks);
  if (!next)
    return (
      <>
        The task has ended, and no other has its place yet. <a href="#/">See all services</a>
      </>
    );
  const node = swarm.nodes.find(({ ID }) => ID === next.NodeID);
  const where = node && next.NodeID !== task.NodeID ? ` on ${nodeName(node)}` : "";
  return (
    <>
      The task has ended, and another{where} has its place.{" "}
      <a href={terminalLink(next.ID)}>Open a terminal there</a>
    </>
  );
}

function textOf(end: EndMessage): string {
  if ("error" in end) return end.error;
  return end.exit === 0 ? "The shell has ended." : `The shell has ended with status ${end.exit}.`;
}

function focus(element: HTMLElement | null): void {
  element?.focus();
}

/** A shell in a task. It ends when the page shows something else. */
export function TerminalScreen(props: {
  /** See `containerKey`. */
  readonly target: string;
  readonly swarm: Swarm;
}): JSX.Element {
  const { target, swarm } = props;
  const taskId = taskIdOf(target);
  const container = containerNameOf(target);
  const host = useRef<HTMLDivElement>(null);
  const [shell, setShell] = useState<string>(SHELLS[0]);
  const [end, setEnd] = useState<EndMessage>();
  const [attempt, setAttempt] = useState(0);
  const { caller, may } = usePage();
  const isDenied = caller !== undefined && !may(EXEC);
  useEffect(() => {
    const closing = new AbortController();
    const { signal } = closing;
    const run = async (): Promise<EndMessage> => {
      const { openTerminal } = await import("../terminal/open.ts");
      if (!host.current || signal.aborted) return { error: "" };
      return openTerminal(host.current, target, setShell, signal);
    };
    setEnd(undefined);
    void run()
      .catch(() => ({ error: ENDED }))
      .then((how) => signal.aborted || setEnd(how));
    return () => closing.abort();
  }, [target, attempt]);

  const task = swarm.tasks.find(({ ID }) => ID === taskId);
  const service = swarm.services.find(({ ID }) => ID === task?.ServiceID);
  const node = swarm.nodes.find(({ ID }) => ID === task?.NodeID);
  const name = service ? serviceName(service) : "";
  useLayoutEffect(() => {
    document.title = name === "" ? "Terminal – Skep" : `${name} terminal – Skep`;
  }, [name]);
  return (
    <div class="terminal">
      <h1>
        {service ? <a href={serviceLink(name)}>{name}</a> : "A task"}{" "}
        <span class="quiet">
          {container && `${container} `}
          {task && placeOf(task) !== task.NodeID && `slot ${placeOf(task)} `}
          {node && `on ${nodeName(node)}`}
        </span>
      </h1>
      <Command
        text={`swarm task exec -it ${container && `--container ${container} `}${taskId} ${shell}`}
      />
      {end && isDenied && <p role="status">You do not have the right to use a terminal.</p>}
      {end && !isDenied && (
        <p role="status">
          {task?.Status.State === "running" ? (
            <>
              {textOf(end)}{" "}
              <button type="button" ref={focus} onClick={() => setAttempt(attempt + 1)}>
                Open it again
              </button>
            </>
          ) : (
            <Replaced task={task} swarm={swarm} />
          )}
        </p>
      )}
      <div class="terminal-window" ref={host} />
    </div>
  );
}
