/** The Redis commands that the adapter serves, and the names of those that it refuses. */
import { printable } from '../support/printable.ts';
import {
  counted,
  durationOfSet,
  integerOf,
  keysOf,
  type OptionsReader,
  scriptArguments,
  scriptOptions,
  setOptions,
  unsupported,
} from './command-arguments.ts';
import type { CommandContext, Scripts } from './scripts.ts';

export interface AdapterContext extends CommandContext {
  readonly scripts: Scripts;
  /**
   * Replies without contacting the cluster. For preparatory commands such as `SCRIPT LOAD`, after which a lock library
   * sends its real command.
   */
  answerAtOnce(replyOf: () => unknown): Promise<unknown>;
  /** Resolves when a node has responded. */
  ping(): Promise<unknown>;
}

export interface Command {
  /** Throws if the arguments are invalid. */
  run(context: AdapterContext, args: readonly string[]): Promise<unknown>;
  readonly readOptions?: OptionsReader;
}

const okOrNull = (isDone: boolean): 'OK' | null => (isDone ? 'OK' : null);

const DELETE: Command = {
  run: ({ store, answer }, args) => answer(args, store.release(keysOf(counted('DEL', args)), null)),
};

/** The supported Redis commands, by their lower-case names. */
export const COMMANDS: ReadonlyMap<string, Command> = new Map<string, Command>(
  Object.entries({
    set: {
      readOptions: setOptions,
      run({ store, answer }, args) {
        const durationMs = durationOfSet(args);
        return answer(args[0], store.acquire(keysOf([args[0] as string]), args[1] as string, durationMs), okOrNull);
      },
    },
    setnx: {
      run({ store, answer }, args) {
        const [key = '', value = ''] = counted('SETNX', args, 2);
        return answer(args[0], store.acquire(keysOf([key]), value, null), Number);
      },
    },
    get: { run: ({ store, answer }, args) => answer(args[0], store.get(counted('GET', args, 1)[0] as string)) },
    exists: {
      run: ({ store, answer }, args) =>
        answer(
          args,
          Promise.all(counted('EXISTS', args).map(async (key) => await store.peek(key))),
          (values) => values.filter((value) => value !== null).length,
        ),
    },
    del: DELETE,
    unlink: DELETE,
    expire: expire('EXPIRE', 1000),
    pexpire: expire('PEXPIRE', 1),
    ttl: timeToLive('TTL', 1000),
    pttl: timeToLive('PTTL', 1),
    eval: {
      readOptions: scriptOptions,
      run(context, args) {
        const { keys, others } = scriptArguments(args[1], args, 2);
        return context.scripts.byText(args[0] as string)(context, keys, others);
      },
    },
    evalsha: {
      readOptions: scriptOptions,
      run(context, args) {
        const { keys, others } = scriptArguments(args[1], args, 2);
        const script = context.scripts.bySha(args[0] as string);
        if (script !== undefined) return script(context, keys, others);
        // Do not report NOSCRIPT to `onError`: it is the normal signal for the library to send the script's text.
        return context.answerAtOnce(() => {
          throw new Error('NOSCRIPT No matching script. Please use EVAL.');
        });
      },
    },
    script: {
      run(context, args) {
        const reply = scriptReply(context.scripts, args[0]?.toUpperCase() ?? '', args.slice(1));
        return context.answerAtOnce(() => reply);
      },
    },
    ping: { run: (context, args) => context.answer([], context.ping(), () => args[0] ?? 'PONG') },
  } satisfies Record<string, Command>),
);

function scriptReply(scripts: Scripts, subcommand: string, args: readonly string[]): unknown {
  if (subcommand === 'LOAD') return scripts.load(counted('SCRIPT LOAD', args, 1)[0] as string);
  if (subcommand === 'EXISTS')
    return counted('SCRIPT EXISTS', args).map((sha) => Number(scripts.bySha(sha) !== undefined));
  if (subcommand !== 'FLUSH') throw unsupported(`SCRIPT ${printable(subcommand.slice(0, 40))}`);
  scripts.clear();
  return 'OK';
}

function expire(name: string, unitMs: number): Command {
  return {
    run({ store, answer }, args) {
      if (args.length > 2) throw unsupported(`${name} with NX, XX, GT or LT`);
      const [key = '', amount] = counted(name, args, 2);
      return answer(args[0], store.expire(key, unitMs * integerOf(amount, 'the duration of a lock')), Number);
    },
  };
}

/**
 * Creates the `TTL` or `PTTL` command. It rounds down, whereas Redis rounds to the nearest second, which would
 * overstate the time that a holder has left.
 */
function timeToLive(name: string, unitMs: number): Command {
  const replyOf = (restMs: number): number => (restMs < 0 ? restMs : Math.floor(restMs / unitMs));
  return { run: ({ store, answer }, args) => answer(args[0], store.ttl(counted(name, args, 1)[0] as string), replyOf) };
}

/**
 * The Redis commands that the adapter does not support. Calling one gives an error that names the remedy. All other
 * properties of the adapter stay undefined, because programs check whether a custom command exists before they define
 * it.
 */
export const OTHER_COMMANDS: ReadonlySet<string> = new Set(
  `acl append auth bgsave bitcount bitfield bitop bitpos blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin
  client cluster command config copy dbsize decr decrby delex discard dump echo exec expireat expiretime fcall flushall
  flushdb function geoadd geodist geohash geopos georadius georadiusbymember geosearch geosearchstore getbit getdel getex
  getrange getset hdel hello hexists hexpire hexpireat hexpiretime hget hgetall hgetdel hgetex hincrby hincrbyfloat hkeys
  hlen hmget hmset hpersist hpexpire hpexpireat hpexpiretime hpttl hrandfield hscan hset hsetex hsetnx hstrlen httl hvals
  incr incrby incrbyfloat info keys lastsave lcs lindex linsert llen lmove lmpop lpop lpos lpush lpushx lrange lrem lset
  ltrim memory mget migrate monitor move mset msetnx object persist pexpireat pexpiretime pfadd pfcount pfmerge psetex
  psubscribe publish pubsub punsubscribe randomkey readonly readwrite rename renamenx reset restore role rpop rpoplpush
  rpush rpushx sadd save scan scard sdiff sdiffstore select setbit setex setrange shutdown sinter sintercard sinterstore
  sismember slowlog smembers smismember smove sort spop spublish srandmember srem sscan ssubscribe strlen subscribe
  substr sunion sunionstore sunsubscribe swapdb time touch type unsubscribe unwatch wait watch xack xadd xautoclaim xclaim
  xdel xgroup xinfo xlen xpending xrange xread xreadgroup xrevrange xsetid xtrim zadd zcard zcount zdiff zdiffstore
  zincrby zinter zintercard zinterstore zlexcount zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex
  zrangebyscore zrangestore zrank zrem zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex
  zrevrangebyscore zrevrank zscan zscore zunion zunionstore`.split(/\s+/),
);
