# The Sidekiq application of job_queues.py: the producer when it is run, and the jobs when a worker requires it.
require 'sidekiq'

Redis.silence_deprecations = true # Debian's ruby-redis is newer than its Sidekiq

options = { url: "redis://mymaster/#{ENV.fetch('DATABASE')}", network_timeout: Float(ENV.fetch('TIMEOUT')),
            sentinels: JSON.parse(ENV.fetch('SENTINELS')).map { |host, port| { host: host, port: port } } }
Sidekiq.configure_server { |config| config.redis = options }
Sidekiq.configure_client { |config| config.redis = options }

class Perform
  include Sidekiq::Worker

  def perform(job)
    File.write(ENV.fetch('JOURNAL'), "ran #{job}\n", mode: 'a')
    Sidekiq.redis { |redis| redis.sadd('results', job) }
    File.write(ENV.fetch('JOURNAL'), "stored #{job}\n", mode: 'a')
  end
end

unless Sidekiq.server?
  $stdout.sync = true
  $stdin.each_line(chomp: true) do |job|
    Perform.set(queue: job.split('-').first).perform_async(job)
    puts 'ok'
  rescue StandardError => e
    puts "#{e.class} #{e.message.inspect}"
  end
end
