// The Lua scripts of the branch barrier on Redis, which deduplicates calls with one key for each.
//
// Invariants
//   RD1. Redis does not roll a script back. So a change is recorded after it is made, and reverted
//       if it cannot be recorded.
//   RD2. No evictable key is written. A `volatile-*` policy evicts keys with a TTL, so there they
//       get none: a sorted set holds their expiry times, and each write deletes a few expired
//       keys. An `allkeys-*` policy is rejected. The policy is read from INFO, because managed
//       servers disable CONFIG.
//
// In all scripts KEYS[1] is the sorted set, ARGV[1] the expiry in seconds, and ARGV[2] is non-empty
// if eviction is allowed.

/** Prefix of the reply of a script that rejects the eviction policy. */
export const EVICTION_REPLY_PREFIX = 'EVICTS ';
/** On Redis Cluster, the prefix of a value that names the hash slot of the real barrier key. */
export const POINTER_PREFIX = 'slot:';

const PRELUDE = `
local hasTtl = true
if ARGV[2] == '' then
  local info = redis.pcall('INFO', 'memory')
  if type(info) ~= 'string' then info = '' end
  local policy = string.match(info, 'maxmemory_policy:([%w-]+)') or 'unknown'
  if string.find(policy, '^allkeys') and string.match(info, '\\nmaxmemory:(%d+)') ~= '0' then
    return '${EVICTION_REPLY_PREFIX}' .. policy
  end
  hasTtl = policy == 'noeviction'
end

local function remember(key, value)
  local now = (not hasTtl or redis.call('EXISTS', KEYS[1]) == 1) and redis.call('TIME')[1]
  if now then
    for _, over in ipairs(redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', '(' .. now, 'LIMIT', 0, 8)) do
      redis.call('DEL', over)
      redis.call('ZREM', KEYS[1], over)
    end
  end
  if hasTtl then return redis.call('SET', key, value, 'EX', ARGV[1]) end
  redis.call('ZADD', KEYS[1], now + ARGV[1], key)
  return redis.call('SET', key, value)
end
`;

/**
 * Prefix of a barrier value that stores the call's result. dtm's clients only look for `rollback`.
 */
export const RESULT_PREFIX = 'op:';

/**
 * Adds an amount to an account, unless the barrier skips the call.
 *
 * KEYS[2] is the account, KEYS[3] this call's barrier key, and for a compensation KEYS[4] is the
 * barrier key of the op that it undoes (dtm's "origin"). ARGV[3] is the amount, ARGV[4] its
 * negative, and ARGV[5] is non-empty if the result is to be stored. ARGV[6] is non-empty if one of
 * the barrier keys must exist. If ARGV[7] is non-empty, a last key marks a pending refusal.
 */
export const ADJUST = `${PRELUDE}
local markerAt = ARGV[7] ~= '' and #KEYS
local undoes = KEYS[4] and markerAt ~= 4
local own = redis.call('GET', KEYS[3])
local origin = undoes and redis.call('GET', KEYS[4])
if string.find(own or origin or '', '^${POINTER_PREFIX}') then return 'CROSSSLOT' end
if own then return 'REPEATED' end
if ARGV[6] ~= '' and not origin then return 'LOST' end
if undoes and (not origin or origin == 'rollback') then
  if not origin then remember(KEYS[4], 'rollback') end
  remember(KEYS[3], 'op')
  return 'EMPTY'
end
if markerAt and redis.call('EXISTS', KEYS[markerAt]) == 1 then return 'PENDING' end
local balance = redis.call('GET', KEYS[2])
if balance == false or balance + ARGV[3] < 0 then return 'FAILURE' end
local changed = redis.call('INCRBY', KEYS[2], ARGV[3])
local value = ARGV[5] == '' and 'op' or '${RESULT_PREFIX}' .. string.format('%.0f', changed)
local isRecorded, problem = pcall(remember, KEYS[3], value)
if isRecorded then return changed end
redis.call('INCRBY', KEYS[2], ARGV[4])
return redis.error_reply(type(problem) == 'table' and problem.err or problem)
`;

/** Deletes KEYS[2] if it has the value ARGV[3]. */
export const DELETE_IF_EQUAL = `
if redis.call('GET', KEYS[2]) ~= ARGV[3] then return 0 end
redis.call('ZREM', KEYS[1], KEYS[2])
return redis.call('DEL', KEYS[2])
`;

/**
 * Sets KEYS[2] to ARGV[3] if the key is absent, and returns the old value. An empty ARGV[3] only
 * reads.
 */
export const SET_IF_ABSENT = `${PRELUDE}
local found = redis.call('GET', KEYS[2])
if not found and ARGV[3] ~= '' then remember(KEYS[2], ARGV[3]) end
return found
`;

export const DATABASE_ID_KEY = 'assent-database-id';

/** Sets KEYS[2] to ARGV[3] for ever, unless it exists, and returns its value. */
export const GET_OR_KEEP = `
redis.call('SET', KEYS[2], ARGV[3], 'NX')
return redis.call('GET', KEYS[2])
`;
