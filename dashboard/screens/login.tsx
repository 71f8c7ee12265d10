import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import type { LoginMethods } from "../../contract/dashboard-login.ts";
import { messageOf } from "../../lib/errors.ts";
import { currentTarget, enter, goToProvider, logIn, loginMethods, watchInput } from "../login.ts";
import { UNAUTHENTICATED } from "../session.ts";
import { Command } from "../ui/command.tsx";

function Methods(props: {
  readonly onLogin: (token: string | undefined) => void;
  readonly onError: (error: unknown) => void;
}): JSX.Element {
  const { onLogin, onError } = props;
  const [{ hasTokens, provider }, setMethods] = useState<LoginMethods>({ hasTokens: false });
  const [isBusy, setBusy] = useState(false);
  useEffect(() => void loginMethods().then(setMethods, onError), []);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    setBusy(true);
    void logIn({ token: new FormData(event.target as HTMLFormElement).get("token") })
      .then(onLogin, onError)
      .finally(() => setBusy(false));
  };
  return (
    <>
      <h1>Log in</h1>
      {provider?.origin === location.origin && (
        <button type="button" class="primary" onClick={() => void goToProvider().catch(onError)}>
          Continue with {provider.name}
        </button>
      )}
      {provider && provider.origin !== location.origin && (
        <p>
          Single sign-on is at <a href={provider.origin + currentTarget()}>{provider.origin}</a>.
        </p>
      )}
      {hasTokens && (
        <form onSubmit={submit}>
          <label class="field">
            Token or invitation
            <input name="token" type="password" autocomplete="current-password" required />
          </label>
          <button type="submit" class={provider ? undefined : "primary"} disabled={isBusy}>
            Log in
          </button>
        </form>
      )}
      <p class="quiet">Or get a one-time link from the command line:</p>
      <Command text="swarm dashboard" />
    </>
  );
}

/** Shows `children` during a session, and otherwise the login. The address stays, so a link leads to its target. */
export function LoginGate({ children }: { readonly children: JSX.Element }): JSX.Element | null {
  const [isIn, setIn] = useState<boolean>();
  const [error, setError] = useState("");
  const [newToken, setNewToken] = useState<string>();
  const fail = (cause: unknown): void => {
    setError(messageOf(cause));
    setIn(false);
  };
  const proceed = (token?: string): void => {
    setError("");
    setNewToken(token);
    if (token === undefined) enter().then(setIn, fail);
  };
  useLayoutEffect(() => {
    proceed();
    watchInput();
    addEventListener(UNAUTHENTICATED, () => {
      void enter().then((isValid) => isValid || fail("Your session has ended."));
    });
  }, []);
  if (isIn !== false) return isIn ? children : null;
  return (
    <main class="login card">
      <p class="brand">Skep</p>
      {error !== "" && (
        <p class="banner" role="alert">
          {error}
        </p>
      )}
      {newToken === undefined ? (
        <Methods onLogin={proceed} onError={fail} />
      ) : (
        <>
          <h1>Save your token</h1>
          <p>
            An invitation works once. Keep this token in your password manager for your next logins.
            It is not shown again.
          </p>
          <Command text={newToken} />
          <button type="button" class="primary" onClick={() => proceed()}>
            Continue
          </button>
        </>
      )}
    </main>
  );
}
