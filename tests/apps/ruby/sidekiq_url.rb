# The Sidekiq application of url_queues.py: the producer when it is run, and the jobs when a worker requires it.
# Sidekiq reads REDIS_URL itself.
require 'sidekiq'

Redis.silence_deprecations = true # Debian's ruby-redis is newer than its Sidekiq

class Perform
  include Sidekiq::Worker

  def perform(job)
    File.write(ENV.fetch('JOURNAL'), "ran #{job}\n", mode: 'a')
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
