import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { connection, IS_FROM_COMMAND, type RequestError } from './connection.ts';
import { Logo } from './parts.tsx';

const NOT_ACCEPTED = 'This node does not accept that token.';
const TEXTS = IS_FROM_COMMAND
  ? {
      label: 'Key',
      help: 'Enter the key that lockd dashboard has printed. Each start of the command prints a new one.',
    }
  : {
      label: 'Auth token',
      help: 'Enter one of its auth tokens. The dashboard only reads, and forgets the token when you close this tab.',
    };

interface LoginProps {
  /** Why the node refused the page. Undefined after the user has signed out. */
  readonly problem: RequestError | undefined;
  readonly onSignedIn: () => void;
}

export function Login({ problem, onSignedIn }: LoginProps): JSX.Element {
  const [failure, setFailure] = useState(IS_FROM_COMMAND ? undefined : problem);
  const [isBusy, setBusy] = useState(false);
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => input.current?.focus(), []);

  const submit = async (): Promise<void> => {
    setBusy(true);
    try {
      await connection.signIn(input.current?.value ?? '');
      onSignedIn();
    } catch (error) {
      setFailure(error as RequestError);
    }
    setBusy(false);
  };

  return (
    <main class="login">
      <form
        class="card"
        onSubmit={(event) => {
          event.preventDefault();
          void submit();
        }}
      >
        <Logo />
        <h1>Sign in to this cluster</h1>
        <p>{TEXTS.help}</p>
        <label for="credentials">{TEXTS.label}</label>
        <input id="credentials" ref={input} type="password" autocomplete="off" required />
        {failure && failure.token !== 'missing' && <p role="alert">{problemText(failure)}</p>}
        <button type="submit" disabled={isBusy}>
          Sign in
        </button>
      </form>
    </main>
  );
}

/**
 * Returns the error text of the login form. The node's message for a wrong auth token is replaced, because it names SDK
 * options.
 */
function problemText({ message, token }: RequestError): string {
  return token === 'wrong' && !IS_FROM_COMMAND ? NOT_ACCEPTED : `Cannot sign in: ${message}.`;
}
