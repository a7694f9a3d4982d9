# Records with each routing policy. The name api.failover.example fails over to a standby when
# an alarm's metric reports errors. A drill inverts the health check.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}

variable "drill" {
  default = false
}

resource "aws_route53_zone" "shop" {
  name = "failover.example"
}

resource "aws_cloudwatch_metric_alarm" "errors" {
  alarm_name          = "errors"
  namespace           = "Shop"
  metric_name         = "Errors"
  statistic           = "Sum"
  period              = 60
  evaluation_periods  = 1
  threshold           = 0
  comparison_operator = "GreaterThanThreshold"
  tags                = { Team = "shop" }
}

resource "aws_route53_health_check" "primary" {
  type                            = "CLOUDWATCH_METRIC"
  cloudwatch_alarm_name           = aws_cloudwatch_metric_alarm.errors.alarm_name
  cloudwatch_alarm_region         = "us-west-2"
  insufficient_data_health_status = "Healthy"
  invert_healthcheck              = var.drill
  tags                            = { Name = "primary" }
}

resource "aws_route53_record" "canary" {
  zone_id        = aws_route53_zone.shop.zone_id
  name           = "pool.failover.example"
  type           = "A"
  ttl            = 10
  records        = ["192.0.2.1"]
  set_identifier = "canary"
  weighted_routing_policy {
    weight = 0
  }
}

resource "aws_route53_record" "primary" {
  zone_id         = aws_route53_zone.shop.zone_id
  name            = "api.failover.example"
  type            = "A"
  ttl             = 10
  records         = ["192.0.2.2"]
  set_identifier  = "west"
  health_check_id = aws_route53_health_check.primary.id
  failover_routing_policy {
    type = "PRIMARY"
  }
}

resource "aws_route53_record" "standby" {
  zone_id        = aws_route53_zone.shop.zone_id
  name           = "api.failover.example"
  type           = "A"
  set_identifier = "east"
  alias {
    zone_id                = "Z1UJRXOUMOOFQ8"
    name                   = "d-0123456789.execute-api.us-east-1.amazonaws.com"
    evaluate_target_health = true
  }
  failover_routing_policy {
    type = "SECONDARY"
  }
}

resource "aws_route53_record" "nearest" {
  zone_id        = aws_route53_zone.shop.zone_id
  name           = "nearest.failover.example"
  type           = "CNAME"
  ttl            = 10
  records        = ["api.failover.example"]
  set_identifier = "west"
  latency_routing_policy {
    region = "us-west-2"
  }
}

resource "aws_route53_record" "workers" {
  count                            = 2
  zone_id                          = aws_route53_zone.shop.zone_id
  name                             = "workers.failover.example"
  type                             = "A"
  ttl                              = 10
  records                          = ["192.0.2.1${count.index}"]
  set_identifier                   = "worker ${count.index}"
  multivalue_answer_routing_policy = true
}
