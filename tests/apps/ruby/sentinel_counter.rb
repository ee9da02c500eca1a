# redis-rb in Sentinel mode: reads from a replica, then increments a counter until it is killed.
require 'redis'

options = { url: 'redis://mymaster', password: 'secret',
            sentinels: ARGV.map { |port| { host: '127.0.0.1', port: Integer(port), password: 'secret' } } }
Redis.new(role: :slave, **options).get('redis-rb')
primary = Redis.new(options)
loop do
  sleep 0.05
  primary.incr('redis-rb')
rescue Redis::BaseError => e
  warn "redis-rb #{e.inspect}"
end
