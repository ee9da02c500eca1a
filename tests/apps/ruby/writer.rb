# redis-rb as a writer; see ops/benchmarks/library_writers.py.
require 'redis'

_, mode, settings, *ports = ARGV
tuned = settings == 'tuned'
addresses = ports.map { |port| { host: '127.0.0.1', port: Integer(port) } }
options = mode == 'cluster' ? { cluster: addresses } : { url: 'redis://mymaster', sentinels: addresses }
options.merge!(timeout: 0.5, reconnect_attempts: 0) if tuned
client = nil
$stdout.sync = true
loop do
  begin
    client ||= Redis.new(options)
    puts "written #{client.incr("{b}#{Process.pid}")}"
  rescue Redis::BaseError => e
    warn e.inspect
    if tuned && mode == 'cluster' # It reloads the slot map only if a connection is refused.
      client&.close
      client = nil
      addresses.rotate!
    end
  end
  sleep 0.05
end
