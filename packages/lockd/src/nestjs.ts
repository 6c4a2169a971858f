/** `lockd/nestjs`: the module for NestJS (docs/guides/nestjs.md). */
import type { LockClient } from '@lockd/client';
import { hasMethod, invalid } from '@lockd/client/for-embed';
import { type DynamicModule, type FactoryProvider, Logger, type ModuleMetadata } from '@nestjs/common';
import { HttpAdapterHost } from '@nestjs/core';
import { AppShutdown } from './frameworks/app-shutdown.ts';
import { NestHooks } from './frameworks/nestjs-hooks.ts';
import { type AppClient, checkClient, parseLimits, type ShutdownOptions } from './frameworks/options.ts';

// An application's own declarations must be able to name it.
export type { AppClient };

const EXAMPLE = 'LockdModule.forRootAsync({ useFactory: () => embed(options) })';

/** The type of the injected client. With `embed`, `@Inject(Locks) locks: EmbeddedClient` makes `cluster` non-optional. */
export type Locks = AppClient;

/**
 * The injection token of the client. Import it without `type`, because NestJS needs it at run time.
 *
 * @example
 * constructor(private readonly locks: Locks) {}
 */
// oxlint-disable-next-line typescript/no-extraneous-class -- Only a class can be injected by its type.
export const Locks = class {
  constructor() {
    throw invalid(`Locks is only an injection token: remove it from \`providers\`, and import ${EXAMPLE}`);
  }
} as unknown as abstract new () => Locks;

/** Options of `LockdModule.forRootAsync`. */
export interface LockdModuleOptions extends ShutdownOptions {
  /** Returns the client from `embed`, `connect` or a test cluster, or a promise of it. The module closes it. */
  readonly useFactory: FactoryProvider<LockClient>['useFactory'];
  /** The providers that `useFactory` gets as its arguments. */
  readonly inject?: FactoryProvider['inject'];
  /** The modules that export those providers. */
  readonly imports?: ModuleMetadata['imports'];
}

/** The applications that have the module. Each has one `HttpAdapterHost`, even without a server. */
const applications = new WeakSet<HttpAdapterHost>();
let registrationCount = 0;

/**
 * A global module that provides `Locks`. At shutdown, it closes the client after the open requests, and before all
 * `onApplicationShutdown` hooks. Call `app.enableShutdownHooks()`, so that a signal starts the shutdown.
 *
 * Without an HTTP server, the client closes in `beforeApplicationShutdown`. The module does not wait for a gateway on
 * its own port. An `instrument.instanceDecorator` must call methods on the original instance, because a plain `Proxy`
 * cannot reach the private fields of this module's providers.
 */
// oxlint-disable-next-line typescript/no-extraneous-class -- A module of NestJS is a class.
export class LockdModule {
  /**
   * Returns the module for the `imports` of your root module. Throws LOCKD_INVALID for an invalid or unknown option.
   * An application that imports the results of two calls fails to start.
   *
   * @example
   * LockdModule.forRootAsync({ useFactory: () => embed({ peers: 'this-machine' }) });
   */
  static forRootAsync(options: LockdModuleOptions): DynamicModule {
    const limits = parseLimits('LockdModule.forRootAsync', options ?? {}, ['useFactory', 'inject', 'imports']);
    if (!hasMethod(options, 'useFactory')) throw invalid(`\`useFactory\` must be a function, as in ${EXAMPLE}`);
    const { useFactory, inject = [], imports = [] } = options;
    const registration: FactoryProvider = {
      // NestJS 10 merges modules whose metadata prints alike, which would hide a second registration.
      provide: `lockd registration ${++registrationCount}`,
      inject: [HttpAdapterHost],
      useFactory: registerOnce,
    };
    const client: FactoryProvider = {
      provide: Locks,
      // A second registration must fail before it opens a client.
      inject: [...inject, registration.provide],
      useFactory: async (...values: unknown[]) =>
        checkClient(await useFactory(...values.slice(0, -1)), 'the result of `useFactory`', EXAMPLE),
    };
    const hooks: FactoryProvider = {
      provide: NestHooks,
      inject: [Locks, HttpAdapterHost, registration.provide],
      useFactory(locks: Locks, host: HttpAdapterHost, registered: Registration): NestHooks | null {
        registered.hasClient = true;
        // A test may override `Locks` with a mock that has nothing to close.
        if (!hasMethod(locks, 'close')) return null;
        return new NestHooks(new AppShutdown(locks, limits, new Logger('lockd')), host);
      },
    };
    return { module: LockdModule, global: true, imports, providers: [registration, client, hooks], exports: [Locks] };
  }
}

/** NestJS creates every provider before `onModuleInit`, except those that depend on a request. */
class Registration {
  hasClient = false;

  onModuleInit(): void {
    if (this.hasClient) return;
    throw invalid(
      'each request would open its own client: remove request-scoped providers from the `inject` of LockdModule',
    );
  }
}

function registerOnce(host: HttpAdapterHost): Registration {
  if (applications.has(host))
    throw invalid('LockdModule is registered twice: call forRootAsync only in the root module, because it is global');
  applications.add(host);
  return new Registration();
}
